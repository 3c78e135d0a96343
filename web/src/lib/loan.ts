/** What the page of a simple loan shows, derived from what the nodes report. */
import { type Coffer, health, type Pool, soldBelow } from 'coffer-sdk'
import { hasTerms, type LoanTerms } from './confirm.ts'
import { isHalted } from './halt.ts'
import { healthOf, inDanger } from './health.ts'
import { deposits, type LoanView, loan } from './journey.ts'
import { isDue } from './leftovers.ts'
import { liquidationPrices } from './loan-risk.ts'
import { apyAfter } from './markets.ts'
import { isOnItsWay, positionIn } from './position.ts'
import { wouldSuspend } from './rescue.ts'
import { ending, type Summary, wasLiquidated } from './story.ts'

export type LoanPage = NonNullable<ReturnType<typeof loanPage>>

/**
 * Returns undefined for an account that is not a simple loan. `unseen` is the collateral that a connected wallet has sent and that no
 * node has reported yet. `terms` are those that two nodes agree on, and the page takes its addresses from nowhere else.
 */
export function loanPage(v: LoanView & { c: Coffer; pools: Pool[] }, unseen?: string, terms?: LoanTerms, summary?: Summary) {
  const l = v.account.loan
  const give = v.pools.find(p => p.id === l?.collateralPool)
  const take = v.pools.find(p => p.id === l?.pool)
  if (!l || !give || !take) return undefined
  const h = v.account.health
  const owed = positionIn(v.account, take.id)?.owed ?? '0'
  const kept = positionIn(v.account, give.id)?.supplied ?? '0'
  const waits = l.phase === 'WAITING' && l.status !== 'expired'
  const closed = l.phase === 'GRANTED' && h.positions.every(p => Number(p.owed) === 0)
  const returned = l.autoReturn?.collateral
  // After a failed payout the owner withdraws, as in a loan without an automatic return.
  const auto = returned?.state === 'FAILED' ? undefined : returned
  const withdrawals = v.activities.filter(
    a =>
      (a.kind === 'withdraw' || ((l.receipt || l.phase !== 'GRANTED') && a.kind === 'claim')) &&
      a.pool === give.id &&
      a.status !== 'failed',
  )
  // A withdrawal is the return of the collateral only if it was automatic or left nothing.
  const back = auto?.outflow ? withdrawals.find(a => a.outflow === auto.outflow) : Number(kept) === 0 ? withdrawals[0] : undefined
  const due = isDue(auto) || auto?.state === 'PENDING'
  const holds = Number(kept) > 0 || positionIn(v.account, give.id)?.suspense !== undefined
  // Until the loan is granted, the figures are those of its terms.
  const pledge = waits ? l.collateral : kept
  const collateral = [{ pool: give, amount: pledge }]
  const debt = [{ pool: take, amount: waits ? l.amount : owed }]
  const will = health(collateral, debt)
  const unpaid = v.payout?.state === 'REFUNDED' || v.activities.some(a => a.id === `outflow:${l.outflow}` && a.state === 'REFUNDED')
  const liquidated = wasLiquidated(v.activities, summary)
  return {
    ...v,
    loan: l as Omit<typeof l, 'to' | 'refundTo'>,
    /** It is undefined until two nodes have confirmed the terms that the page shows. An unsigned loan has its receipt instead. */
    addresses: terms && !l.receipt && hasTerms(v.account, terms) ? terms : undefined,
    give,
    take,
    owed,
    kept,
    pledge,
    waits,
    /** How the loan ended. It is undefined unless the loan was granted and has no debt left. */
    ending: closed ? ending(summary, liquidated, unpaid) : undefined,
    liquidated,
    /** A liquidation or a sale has taken some of the collateral. */
    reduced: liquidated || (summary?.sales.length ?? 0) > 0,
    apy: waits ? apyAfter(take, l.amount) : take.borrowApy,
    /** The terms hold, or will once the loan is granted. */
    runs: waits || (l.phase === 'GRANTED' && !closed),
    paid: v.payout?.paid ?? v.activities.some(a => a.kind === 'loan' && a.paid),
    /** The loan was granted, but its payout was refunded. */
    unpaid,
    /** All that is owed is a remainder, which Coffer settles from the collateral. */
    remainder: l.autoReturn?.remainder,
    /** Collateral has been sent, whether or not it is enough. */
    sent: deposits(v).length > 0 || Number(l.deposit?.incoming ?? 0) > 0,
    /** What has yet to be sent, after the transfers that are on their way. */
    missing: waits && Number(l.missing) > 0 ? l.missing : undefined,
    /** Why a loan that has its collateral is not granted yet. */
    obstacle: waits && !Number(l.missing) && l.status !== 'confirming' ? l.waits : undefined,
    worth: waits ? will.collateralValue : h.collateralValue,
    ltvBps: waits ? will.ltvBps : h.ltvBps,
    health: waits ? will.healthFactorShown : healthOf(h, v.pools),
    sold: soldBelow(collateral, debt),
    /** The price of the borrowed asset at which liquidation starts, unless it is a stablecoin. */
    soldAbove: liquidationPrices(collateral, debt).find(p => p.rises)?.price,
    back,
    auto,
    // The return of an unsigned loan is also pending if it expired without a deposit.
    returning: l.receipt ? (due && holds) || deposits(v).some(a => a.state !== 'CREDITED' && isOnItsWay(a)) : due,
    stops: loan(v, give, unseen),
    unseen,
  }
}

/**
 * The page's main action. A loan that needs nothing from its borrower leads to its returning collateral, or to a new loan.
 */
export function nextStep(view: LoanPage) {
  if (view.missing && !view.unseen) {
    if ([view.give, view.take].some(isHalted)) return 'wait'
    return wouldSuspend(view.account, view.give, view.missing) ? 'full' : 'deposit'
  }
  if (view.waits) return 'warnings'
  if (view.runs && (!view.remainder || view.remainder.waits))
    return view.paid || view.unpaid || inDanger(view.health) ? 'manage' : 'warnings'
  if (view.back?.outflow && !view.back.paid) return 'track'
  const needsSignature = view.ending && !view.loan.receipt && !view.auto && !view.back && Number(view.kept) > 0
  return needsSignature ? 'withdraw' : 'borrow'
}
