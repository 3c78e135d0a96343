/** What an action would do to an account, and which of its coins need attention. Amounts are decimal text in whole coins. */
import { type Holding, health, type Pool, toDecimal, toUnits } from 'coffer-sdk'
import { exact, mistyped, health as shownHealth, typed } from './format.ts'
import { isEscrowed } from './health.ts'
import type { Schemas } from './types.ts'

type Account = Schemas['Account']
type Activity = Schemas['Activity']
type Position = Schemas['Position']

export const positionIn = (account: Account, pool: string): Position | undefined => account.health.positions.find(p => p.pool === pool)

export const least = (a: bigint, b: bigint) => (a < b ? a : b)
export const greatest = (a: bigint, b: bigint) => (a > b ? a : b)

/** A change of one position, in base units. Negative values reduce it. */
export interface Change {
  pool: string
  collateral?: bigint
  owed?: bigint
}

/** Estimates the health factor after some changes, at the current prices, with 18 decimals. It is null if no debt remains. */
export function factorAfter(told: Schemas['Health'], pools: Pool[], changes: Change[]): bigint | null {
  const factor = (applied: Change[]) => {
    const held = (part: 'collateral' | 'owed'): Holding[] =>
      pools.flatMap(pool => {
        const now = toUnits(told.positions.find(p => p.pool === pool.id)?.[part] ?? '0', pool.decimals)
        const units = applied.reduce((sum, change) => sum + (change.pool === pool.id ? (change[part] ?? 0n) : 0n), now)
        return units > 0n ? [{ pool, amount: toDecimal(units, pool.decimals) }] : []
      })
    const { healthFactor: estimate, debtValue } = health(held('collateral'), held('owed'))
    // Only the debt of an escrow loan changes here, so the factor changes in inverse proportion to it.
    if (estimate !== null && isEscrowed(told))
      return (toUnits(told.healthFactor ?? '0', 18) * toUnits(told.debtValue, 8)) / toUnits(debtValue, 8)
    return estimate === null ? undefined : toUnits(estimate, 18)
  }
  const [before, after] = [factor([]), factor(changes)]
  if (after === undefined) return null
  // While a price is suspect, the ledger uses a worse one than it shows. The estimate keeps that margin.
  const reported = told.healthFactor ? toUnits(told.healthFactor, 18) : before
  return before && reported !== undefined && reported < before ? (after * reported) / before : after
}

/** `factorAfter` for display. */
export function healthAfter(told: Schemas['Health'], pools: Pool[], changes: Change[]): string | null {
  const factor = factorAfter(told, pools, changes)
  return factor === null ? null : shownHealth(factor)
}

/** What a transfer adds to the account after the fee for moving it to the vault, in base units. */
export function credited(amount: string, fee: string, decimals: number): bigint {
  const net = toUnits(amount, decimals) - toUnits(fee, decimals)
  return net > 0n ? net : 0n
}

/** Reads the amount of a deposit as it was typed. There is no amount unless the deposit would be credited. */
export function depositAmount(input: string, pool: Pool, minimum: string): { amount?: string; problem?: string; tooSmall?: boolean } {
  if (input.trim() === '') return {}
  const amount = typed(input, pool)
  if (amount === undefined) return { problem: mistyped(input, pool) }
  const units = toUnits(amount, pool.decimals)
  if (units > 0n && units >= toUnits(minimum, pool.decimals)) return { amount: toDecimal(units, pool.decimals) }
  return { problem: `Send at least ${exact(minimum, pool)}. A smaller transfer would not be credited.`, tooSmall: true }
}

export const isDeposit = (a: Activity) => a.kind === 'supply' || a.kind === 'repay'

/** The confirmations after which a deposit counts in full. Bitcoin is credited before it counts as collateral. */
export const depth = (a: Activity) => Math.max(a.requiredConfirmations, a.collateralConfirmations ?? 0)

/** Whether a deposit has been sent and has yet to count in full. */
export function isOnItsWay(a: Activity): boolean {
  if (!isDeposit(a) || a.shortfall) return false
  if (a.state === 'SEEN') return !a.detail
  if (a.state === 'CREDITED') return a.kind === 'supply' && a.status === 'active' && a.confirmations < depth(a)
  return a.state === 'WAITING' || a.state === 'SWEEPING'
}

/** Whether a deposit cannot currently be credited. Suspended deposits are shown with their balance instead. */
export function isStuck(a: Activity): boolean {
  if (!isDeposit(a) || a.status === 'completed' || a.state === 'SUSPENSE' || isOnItsWay(a)) return false
  return ['SEEN', 'WAITING', 'SMALL', 'HELD', 'UNDONE', 'LOST'].includes(a.state ?? '')
}

/** The sale of collateral that repays some debt at the oracle prices less a discount. It is undefined without prices. */
export function sale(debt: Pool, sold: Pool, repaid: bigint, held: bigint, discountBps: bigint) {
  const [high, low] = [toUnits(debt.price?.high ?? '0', 8), toUnits(sold.price?.low ?? '0', 8)]
  const coin = 10n ** BigInt(sold.decimals)
  /** The debt that one whole coin of collateral repays. */
  const price = high === 0n ? 0n : (low * (10_000n - discountBps) * 10n ** BigInt(debt.decimals)) / (high * 10_000n)
  if (price <= 0n) return undefined
  const needed = (repaid * coin + price - 1n) / price
  const units = least(needed, held)
  return { price, sold: units, repaid: needed <= held ? repaid : (held * price) / coin, cost: (units * discountBps) / 10_000n }
}
