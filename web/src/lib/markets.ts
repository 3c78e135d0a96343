/** Figures that are derived from the pools for display. Nothing that is signed or sent depends on them. */
import type { Pool } from 'coffer-sdk'
import type { Schemas } from './types.ts'

/** The amount that can be borrowed now: the pool's liquidity, or less if the borrow cap is near. */
export const available = (p: Pool) =>
  p.borrowHeadroom !== undefined && Number(p.borrowHeadroom) < Number(p.cash) ? p.borrowHeadroom : p.cash

const dollars = new Intl.NumberFormat('en-US', { style: 'currency', currency: 'USD', maximumFractionDigits: 0 })
const millions = new Intl.NumberFormat('en-US', { style: 'currency', currency: 'USD', notation: 'compact', maximumSignificantDigits: 3 })

/** The total value of one amount of each pool, such as $1.25M. It is a dash if a pool that holds something has no price. */
export function worth(pools: Pool[], amount: (p: Pool) => string): string {
  const holding = pools.filter(p => Number(amount(p)) > 0)
  if (holding.some(p => !p.price)) return '–'
  const total = holding.reduce((sum, p) => sum + Number(amount(p)) * Number(p.price?.low), 0)
  if (total > 0 && total < 1) return '<$1'
  return (total < 1e6 ? dollars : millions).format(total)
}

/** The corners of the rate curve: the borrow APR at no, optimal and full utilization. Both values are in basis points. */
export function corners({ baseRateBps: base, optimalUtilisationBps, slope1Bps, slope2Bps }: Schemas['RateModel']) {
  return [
    { utilization: 0, rate: base },
    { utilization: optimalUtilisationBps, rate: base + slope1Bps },
    { utilization: 10_000, rate: base + slope1Bps + slope2Bps },
  ] as const
}

/** The borrow APY once a further amount has been borrowed. Without the pool's rate model, it is the current APY. */
export function apyAfter(p: Pool, amount: string): string {
  if (!p.rateModel) return p.borrowApy
  const funds = Number(p.borrowed) / Number(p.utilisation) || Number(p.cash)
  const utilization = 10_000 * Math.min((Number(p.borrowed) + Number(amount)) / funds, 1)
  const [idle, optimal, full] = corners(p.rateModel)
  const [from, to] = utilization > optimal.utilization ? [optimal, full] : [idle, optimal]
  const rate = from.rate + ((to.rate - from.rate) * (utilization - from.utilization)) / (to.utilization - from.utilization)
  return Math.expm1(rate / 10_000).toFixed(8)
}
