/** What a debt costs. The figures are for display, and nothing that is signed depends on them. */
import type { Pool } from 'coffer-sdk'

/** Estimates the borrow APY after a new loan. It is the current APY if the pool cannot lend the amount or reports no rate model. */
export function apyAfter(pool: Pool, amount: string): string {
  const model = pool.rateModel
  const [loan, cash, borrowed] = [Number(amount), Number(pool.cash), Number(pool.borrowed)]
  if (!model || loan <= 0 || loan > cash) return pool.borrowApy
  const used = (10_000 * (borrowed + loan)) / (borrowed + cash)
  const optimal = model.optimalUtilisationBps
  const excess = used > optimal ? (used - optimal) / (10_000 - optimal) : 0
  const rateBps = model.baseRateBps + model.slope1Bps * Math.min(used / optimal, 1) + model.slope2Bps * excess
  return Math.expm1(rateBps / 10_000).toFixed(8)
}

export interface Debt {
  pool: Pool
  amount: string
  /** The variable APY, if a node has previewed it. Otherwise the debt is priced as a new loan. */
  apy?: string | undefined
  /** The yearly simple interest of an escrow loan, which takes the place of the APY. */
  fixedRateBps?: number | undefined
}

/** The yearly rate as a fraction, and the interest of the first month in whole coins. */
export function costOf({ pool, amount, apy, fixedRateBps }: Debt): { rate: string; monthly: string } {
  const rate = fixedRateBps ? (fixedRateBps / 10_000).toFixed(4) : (apy ?? apyAfter(pool, amount))
  const share = fixedRateBps ? Number(rate) / 12 : (1 + Number(rate)) ** (1 / 12) - 1
  return { rate, monthly: (Number(amount) * share).toFixed(pool.decimals) }
}
