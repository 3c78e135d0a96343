/** What happened to a loan, according to a node's summary of its account. */
import { toDecimal, toUnits } from 'coffer-sdk'
import { fixed } from './format.ts'
import type { Schemas } from './types.ts'

export type Summary = Schemas['Summary']
type Balance = Summary['balances'][number]

/** The activities show recent liquidations even while the summary cannot be read. */
export const wasLiquidated = (activities: Schemas['Activity'][], summary?: Summary) =>
  [...activities, ...(summary?.sales ?? [])].some(entry => entry.kind === 'liquidated')

/** How a loan without debt ended. It is called repaid only if its whole history is known and has no liquidation. */
export function ending(summary: Summary | undefined, liquidated: boolean, unpaid: boolean): string {
  const cause = summary?.ending
  if (cause === 'liquidated') return 'Liquidated'
  if (cause === 'written-off') return liquidated ? 'Liquidated, with the remaining debt written off' : 'Closed, with the debt written off'
  if (liquidated) return 'Closed after a liquidation'
  if (unpaid || cause === 'refunded') return 'The loan could not be paid out'
  if (cause === 'sold') return 'Closed by a sale of collateral'
  return cause === 'repaid' && summary?.complete ? 'Repaid' : 'Closed'
}

/** The label of each kind of line. A second label is for the debt. */
const labels: Record<string, [string, string?]> = {
  deposited: ['Sent'],
  fees: ['Fees'],
  borrowed: ['Borrowed'],
  interest: ['Interest earned', 'Interest so far'],
  repaid: ['Used for repayments', 'Your repayments'],
  liquidated: ['Liquidated', 'Cleared by liquidation'],
  sold: ['Sold', 'Cleared by sales'],
  'written-off': ['Written off'],
  'custodian-fee': ['Custodian’s fees'],
  reinstated: ['Owed again after a write-off'],
  loss: ['Share of a loss'],
  withdrawn: ['Returned or withdrawn'],
  refunded: ['Refunded payout'],
  unknown: ['Not in this node’s history'],
}

const maxPlaces = 8
/** Converting between coins and shares loses a few base units, which a node counts as negative interest. */
const maxRoundingUnits = 10n

/** The rows of a balance and their sum. The running total is rounded instead of each row, so that the displayed figures add up. */
export function balanceRows({ side, lines }: Pick<Balance, 'side' | 'lines'>, decimals: number) {
  const places = Math.min(decimals, maxPlaces)
  const step = 10n ** BigInt(decimals - places)
  const text = (n: bigint) => (n < 0n ? '−' : '') + fixed(toDecimal(n < 0n ? -n : n, places), places)
  const lacksInterest = side === 'debt' && !lines.some(line => line.kind === 'interest' || line.kind === 'unknown')
  let [sum, shown] = [0n, 0n]
  const rows = [...lines, ...(lacksInterest ? [{ kind: 'interest', amount: '0' }] : [])].flatMap(({ kind, amount }) => {
    const units = amount.startsWith('-') ? -toUnits(amount.slice(1), decimals) : toUnits(amount, decimals)
    sum += units
    const lost = kind === 'interest' && units < 0n
    if (lost && units >= -maxRoundingUnits) return [] // It becomes part of the next row, if there is one.
    const names = lost ? undefined : labels[kind]
    const change = sum / step - shown
    shown += change
    return { label: (side === 'debt' && names?.[1]) || names?.[0] || 'Other', amount: text(change) }
  })
  return { rows, total: text(shown) }
}
