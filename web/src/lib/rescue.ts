/** What a borrower must send to bring a loan back to a good health factor. Amounts are decimal text in whole coins. */
import { type Pool, toDecimal, toUnits } from 'coffer-sdk'
import { type Change, credited, factorAfter, greatest, isOnItsWay, least, positionIn } from './position.ts'
import type { Schemas } from './types.ts'

type Account = Schemas['Account']
type Activity = Schemas['Activity']

/** It is a little above the level that is called good, so that interest does not take the loan below that at once. */
const targetFactor = toUnits('1.51', 18)

/** The fee and the minimum of a transfer that adds collateral or repays. */
export function transferTerms(account: Account, pool: Pool, action: 'add' | 'repay') {
  const quote = positionIn(account, pool.id)?.[action === 'add' ? 'topUp' : 'repayment']
  return { fee: quote?.fee ?? pool.depositFee ?? '0', minimum: quote?.minimum ?? pool.minDeposit }
}

/** Whether the pool would suspend a deposit instead of counting it as collateral. */
export function wouldSuspend(account: Account, pool: Pool, amount: string): boolean {
  // With these two codes, only the fee is unknown.
  const blocked = !['', 'HALTED', 'PRICE_STALE'].includes((account.loan?.deposit ?? positionIn(account, pool.id)?.topUp)?.blocked ?? '')
  return blocked || pool.paused || pool.frozen || Number(amount) > Number(pool.maxDeposit ?? amount)
}

/**
 * What the transfers that are on their way will change. A deposit that would be suspended is left out. Those that a halt or an outage
 * holds back may come too late, so only a further transfer of the same asset may rely on them, as it cannot count sooner.
 */
export function pendingChanges(account: Account, activities: Activity[], pools: Pool[], wait: (pool: Pool) => { delayed: boolean }) {
  const changesIn = (pool: Pool): Change[] => {
    const position = positionIn(account, pool.id)
    const units = (amount = '0') => toUnits(amount, pool.decimals)
    const { fee } = transferTerms(account, pool, 'add')
    const sent = activities
      .filter(a => a.kind === 'supply' && a.pool === pool.id && isOnItsWay(a) && a.state !== 'CREDITED')
      .reduce((sum, a) => sum + credited(a.amount, fee, pool.decimals), 0n)
    const counts = sent > 0n && !account.escrow && !wouldSuspend(account, pool, toDecimal(sent, pool.decimals))
    const collateral = units(position?.supplied) - units(position?.collateral) + (counts ? sent : 0n)
    const repaid = credited(position?.repayment?.incoming ?? '0', transferTerms(account, pool, 'repay').fee, pool.decimals)
    return collateral > 0n || repaid > 0n ? [{ pool: pool.id, collateral, owed: -repaid }] : []
  }
  const of = (delayed: boolean) => pools.filter(pool => wait(pool).delayed === delayed).flatMap(changesIn)
  const [timely, held] = [of(false), of(true)]
  return { timely, held, before: (pool: Pool) => [...timely, ...held.filter(change => change.pool === pool.id)] }
}

/** An escrow loan that is due, or a custodian in default, can be liquidated until the debt is repaid, whatever the collateral. */
export const isDue = ({ escrow, placement }: Account) => (escrow ? escrow.height >= escrow.dueHeight : placement?.phase === 'DEFAULTED')

/** The smallest number from 1 to `most` that suffices, by bisection. It is `most` if no smaller one does. */
function smallest(most: bigint, suffices: (units: bigint) => boolean): bigint {
  let [low, high] = [0n, most]
  while (high - low > 1n) {
    const middle = (low + high) / 2n
    if (suffices(middle)) high = middle
    else low = middle
  }
  return high
}

/** Three significant digits are easy to type, and do not change with every refresh. */
function roundUp(units: bigint): bigint {
  const step = 10n ** BigInt(Math.max(String(units).length - 3, 0))
  return ((units + step - 1n) / step) * step
}

/**
 * The transfer that restores a good health factor after the pending ones, including its fee. A repayment is at most the whole debt
 * in its pool. The result is undefined if no transfer is needed, if none would help, or if a price is missing.
 */
export function amountToRestore(action: 'add' | 'repay', pool: Pool, account: Account, pools: Pool[], pending: Change[]) {
  const suffices = (units: bigint) => {
    const change = action === 'add' ? { collateral: units } : { owed: -units }
    return (factorAfter(account.health, pools, [...pending, { pool: pool.id, ...change }]) ?? targetFactor) >= targetFactor
  }
  const units = (amount = '0') => toUnits(amount, pool.decimals)
  const most = action === 'add' ? 2n ** 100n : units(positionIn(account, pool.id)?.fullRepay)
  if (isDue(account) && action === 'repay' && most > 0n) return toDecimal(most, pool.decimals)
  if (account.health.unknown || most === 0n || suffices(0n) || (action === 'add' && (account.escrow || !suffices(most)))) return undefined
  const { fee, minimum } = transferTerms(account, pool, action)
  const needed = smallest(most, suffices) + units(fee)
  return toDecimal(least(roundUp(greatest(needed, units(minimum))), most), pool.decimals)
}
