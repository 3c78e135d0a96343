/** The steps of a payout's or a loan's progress, derived from the nodes' current data. */
import { type Coin, coins, exact, when } from './format.ts'
import { outflowName } from './outflow-kind.ts'
import { depth } from './position.ts'
import { payoutState, waiting } from './states.ts'
import type { Schemas } from './types.ts'
import { usualWait } from './wait.ts'
import { fromNode, onNetwork } from './words.ts'

/** One step of the progress display. */
export interface Stop {
  time?: string
  what: string
  /** A second line with details, such as the signers, the wait or the reason. */
  more?: string
  /** The confirmations so far, and the number required. */
  blocks?: [number, number]
  at: 'done' | 'now' | 'next'
}

type Outflow = Schemas['OutflowDetail']
type Why = Schemas['Why']

const place = ['QUEUED', 'PLANNED', 'MINED', 'PAID']

/** The steps of a payout. On some chains a block is final at once, and the ledger settles the payout later. */
export function payout(o: Outflow, why?: Why, left: string[] = []): Stop[] {
  const at = o.paid ? 3 : place.indexOf(o.state)
  const signed = at >= 2
  const attempt = o.attempts.at(-1)
  const came = (state: string) => o.steps.find(s => s.state === state)?.time
  const mined = came('MINED')
  const signers = o.local.running[0]?.parties ?? o.local.signed.at(-1)?.parties
  const reasons = why?.waitingFor.map(waiting).join('. ')
  const restarted = left.length > 0 && fromNode(`Signing restarted without ${left.join(', ')}`, String)
  const signing = [signed ? fromNode(signers?.join(', '), String) : reasons, restarted].filter(Boolean).join('. ')
  const stop = (i: number, what: string, more?: string, time?: string): Stop => {
    const state = at > i || at === 3 ? 'done' : at === i ? 'now' : 'next'
    return { what, at: state, ...(more && state !== 'next' && { more }), ...(time && state !== 'next' && { time }) }
  }
  if (at < 0) return [{ what: payoutState(o), at: 'now', time: o.created, ...(reasons && { more: reasons }) }]
  const stops: Stop[] = [
    { what: 'Accepted', at: 'done', time: o.created },
    stop(0, at > 0 ? 'Transaction prepared' : payoutState(o), at === 0 ? reasons : undefined, came('PLANNED') ?? attempt?.planned),
    stop(1, at === 1 ? payoutState(o) : `${outflowName(o)} signed`, signing, o.local.sent[0]?.time),
    stop(
      2,
      at === 2 ? payoutState(o) : 'Confirmed',
      at === 2 ? `Final in ${usualWait(o.chain, Math.max(o.requiredConfirmations - o.confirmations, 0))}` : undefined,
      mined,
    ),
    {
      what: !o.tokenReturn ? 'Paid' : at === 3 ? payoutState(o) : 'Result',
      at: at === 3 ? 'done' : 'next',
      ...(at === 3 && { time: o.closed ?? mined ?? o.created }),
      ...(at === 3 && !o.tokenReturn && { more: coins(o.net ?? o.gross, o) }),
    },
  ]
  if (at === 2 && o.requiredConfirmations > 1) Object.assign(stops[3] ?? {}, { blocks: [o.confirmations, o.requiredConfirmations] })
  return stops
}

type Account = Schemas['Account']
type Activity = Schemas['Activity']

export interface LoanView {
  account: Account
  /** Newest first, preceded by those that only one node has seen. */
  activities: Activity[]
  payout?: Outflow | undefined
  why?: Why | undefined
  left?: string[] | undefined
}

/** The deposits of a loan's collateral. */
export const deposits = (v: LoanView) => v.activities.filter(a => a.kind === 'supply' && a.pool === v.account.loan?.collateralPool)

/** The steps of a simple loan until the borrower has received the coins. */
export function loan(
  { account, activities, payout: o, why, left }: LoanView,
  collateral: Coin & { chain: string },
  unseen?: string,
): Stop[] {
  const l = account.loan
  if (!l) return []
  // A partial deposit does not complete the first step. The node has already deducted pending deposits from what is missing.
  // Collateral that is added after the loan was granted is not part of this journey.
  const before = deposits({ account, activities }).filter(a => !o || (a.state !== 'SEEN' && Date.parse(a.time) <= Date.parse(o.created)))
  const came = Number(l.missing) > 0 ? undefined : before.at(0)
  const needed = came ? depth(came) : 0
  const granted = l.phase === 'GRANTED'
  const arrived = granted || (came !== undefined && needed > 0 && came.confirmations >= needed)
  const pledge = coins(l.collateral, collateral)
  const stops: Stop[] = [{ what: l.receipt ? 'Loan opened' : 'Loan terms signed', at: 'done', time: account.opened }]
  if (came || granted) stops.push({ what: `${pledge} sent`, at: 'done', ...(came && { time: came.time }) })
  else if (unseen) stops.push({ what: `${coins(unseen, collateral)} sent`, at: 'now', more: 'Coffer has not seen the transfer yet.' })
  else
    stops.push({
      what: `Send ${exact(l.missing ?? l.collateral, collateral)}${onNetwork(collateral)}`,
      at: 'now',
      more: `by ${when(l.until)}`,
    })
  if (arrived)
    stops.push({
      what: 'Collateral confirmed',
      at: granted ? 'done' : 'now',
      ...(needed > 0 && { more: `${needed} of ${needed} confirmations` }),
    })
  else if (came)
    stops.push({
      what: needed ? `${came.confirmations} of ${needed} confirmations` : 'Deposit detected',
      at: 'now',
      blocks: [came.confirmations, needed],
      more: `This takes ${usualWait(collateral.chain, needed - came.confirmations)}. You can close this page.`,
    })
  else stops.push({ what: 'Collateral confirmed', at: 'next' })
  const rest = o ? payout(o, why, left) : []
  const [, planned, signing, mined, paid] = rest
  if (!planned || !signing || !mined || !paid) {
    stops.push(
      ...(rest.length > 0
        ? rest
        : ([
            { what: 'Payout signed', at: 'next' },
            { what: 'Paid out', at: 'next' },
          ] satisfies Stop[])),
    )
    return stops
  }
  stops.push(planned.at === 'now' ? planned : signing)
  stops.push(mined.at === 'now' ? mined : { ...paid, what: 'Paid out' })
  return stops
}

/** A few words for the tab's title. */
export const title = (stops: Stop[]) => (stops.find(s => s.at === 'now') ?? stops.at(-1))?.what ?? ''
