/** What the page of an escrow loan shows, derived from what a node reports. */
import { health, type Pool, soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { collectionFee, dueHeight, type EscrowLoan } from 'coffer-sdk/escrow'
import { bps, coins, price } from '../lib/format.ts'
import { worse } from '../lib/health.ts'
import { count, refusal } from '../lib/words.ts'

export const blocksPerDay = 144

/** A number of Bitcoin blocks as a length of time. */
export const duration = (blocks: number) =>
  blocks < 2 * blocksPerDay ? count(Math.floor(blocks / 6), 'hour') : count(Math.floor(blocks / blocksPerDay), 'day')

/** The collateral in satoshis as a holding, with the ratios of an escrow loan in place of those of the pool. */
export const pledge = (bitcoin: Pool, sats: bigint, liquidationThresholdBps: number, ltvBps = 0) => [
  { pool: { ...bitcoin, liquidationThresholdBps, ltvBps }, amount: toDecimal(sats > 0n ? sats : 0n, 8) },
]

export type View = NonNullable<ReturnType<typeof viewOf>>

export function viewOf(loan: EscrowLoan, pools: Pool[]) {
  const { terms, phase } = loan
  const [bitcoin, lent] = ['btc', terms.asset].map(id => pools.find(p => p.id === id))
  if (!bitcoin || !lent) return undefined
  // The address commits to the amount and its decimals.
  const take = { ...lent, decimals: terms.decimals }
  const waits = phase === 'WAITING' && loan.status !== 'expired'
  const amount = toDecimal(terms.amount, take.decimals)
  // Until the loan is granted, the figures are those of its terms.
  const counted = waits ? [toUnits(loan.signedCollateral, 8)] : loan.coins.filter(coin => coin.counted).map(coin => BigInt(coin.sats))
  const sats = counted.reduce((sum, n) => sum + n, -BigInt(collectionFee(terms, counted.length)))
  const collateral = pledge(bitcoin, sats, terms.thresholdBps)
  const debt = [{ pool: take, amount: waits ? amount : loan.debt }]
  return {
    loan,
    bitcoin,
    take,
    amount,
    waits,
    active: phase === 'ACTIVE',
    blocksLeft: dueHeight(terms) - loan.height,
    health: worse(waits ? undefined : loan, health(collateral, debt)),
    sold: soldBelow(collateral, debt),
  }
}

/** The bitcoin that a liquidator receives beyond the value of the debt. */
export function penalty({ collection, terms }: EscrowLoan): string {
  const seized = toUnits(collection?.seized ?? '0', 8)
  return toDecimal(seized - (seized * 10_000n) / BigInt(terms.bonusBps), 8)
}

/** The heading in three parts, of which the second is emphasized, and the explanation below it. */
export function headline({ loan, bitcoin, take, amount, waits, active, blocksLeft }: View): [string, string, string, string] {
  const { terms, collection } = loan
  const held = coins(loan.balance, bitcoin)
  const released = 'If the loan is not granted in time, you can release your bitcoin.'
  if (waits && loan.waits === 'INSUFFICIENT_BALANCE' && !loan.missing)
    return ['Your transfer is ', 'confirming', '.', 'It is in a block, and counts once that block is final. Do not send it again.']
  if (waits && loan.missing) {
    const missing = coins(loan.missing, bitcoin, 'up')
    return [
      'The escrow is waiting for ',
      missing,
      '.',
      `You receive ${coins(amount, take)}, less the network fee, once your transfer is final.`,
    ]
  }
  if (waits && loan.waits === 'NOT_ARRIVED') {
    const progress = `${loan.acknowledged.length} of the ${terms.quorum} that are needed have confirmed it.`
    return ['Waiting for ', 'the guardians', '.', `Your bitcoin has arrived, and each guardian checks the escrow. ${progress} ${released}`]
  }
  if (waits)
    return ['The loan is ', 'not granted yet', '.', loan.waits ? `${refusal(loan.waits)} ${released}` : 'It is about to be granted.']
  if (active) {
    const due = blocksLeft > 0 ? `The loan is due in about ${duration(blocksLeft)}.` : ''
    return ['You owe ', coins(loan.debt, take, 'up'), ` against ${held} in escrow.`, due]
  }
  const sale = collection
    ? `${coins(collection.seized, bitcoin)} was sold at a bitcoin price of ${price(collection.price)}, including a penalty of ${bps(terms.bonusBps - 10_000)}.`
    : endings.collected[1]
  if (loan.phase === 'SEIZED') {
    const undo = 'Unless the guardians approve within an hour, the liquidation is undone and you owe the debt again.'
    return ['Your loan is ', 'being liquidated', '.', `${sale} ${undo} Do not send anything now.`]
  }
  if (loan.phase === 'COLLECTING') return ['Your loan was ', 'liquidated', '.', `${sale} The transaction is not final yet.`]
  const ended = loan.unpaid && loan.ending === 'repaid' ? neverPaid : endings[loan.ending ?? 'lapsed']
  const [lead, reason] = loan.ending === 'collected' ? [endings.collected[0], sale] : ended
  if (Number(loan.releasable) > 0) return [`${lead} Release your `, coins(loan.releasable, bitcoin), '.', reason]
  if (Number(loan.balance) > 0 && loan.phase === 'CLOSED')
    return [`${lead} Waiting for the permit for `, held, '.', `${reason} The cluster signs it by itself, unless payouts are halted.`]
  const kit = `Your recovery kit moves any bitcoin that is still at the escrow’s address once block ${terms.exitHeight} exists.`
  return [`${lead} The loan is `, 'closed', '.', `${reason} ${kit}`]
}

const neverPaid: [lead: string, reason: string] = ['Not paid out.', 'The loan could not be paid out, and you owe nothing.']

const endings: Record<NonNullable<EscrowLoan['ending']>, [lead: string, reason: string]> = {
  repaid: ['Repaid.', 'You have repaid the whole debt.'],
  collected: ['Liquidated.', 'Your bitcoin was sold to cover the debt.'],
  lapsed: ['Not granted.', 'The loan was not granted in time. Do not send anything more.'],
  cancelled: ['Not granted.', 'A key rotation or a disaster recovery came before the loan was granted. Do not send anything more.'],
  exit: ['Expired.', 'The escrow has reached its exit height.'],
  spent: ['Ended.', 'A transaction that the cluster did not plan has spent a coin of the escrow.'],
}
