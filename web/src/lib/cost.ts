/** What a debt costs. The figures are for display, and nothing that is signed depends on them. */
import type { Pool } from 'coffer-sdk'
import { apyAfter } from './markets.ts'

export interface Debt {
  pool: Pool
  amount: string
  /** The variable APY, if a node has previewed it. Otherwise the debt is priced as a new loan. */
  apy?: string | undefined
  /** The yearly simple interest of an escrow loan, which takes the place of the APY. */
  fixedRateBps?: number | undefined
}

/** The interest of one month, as a fraction of the balance. */
export const monthlyShare = (apy: string) => (1 + Number(apy)) ** (1 / 12) - 1

/** The yearly rate as a fraction, and the interest of the first month in whole coins. */
export function costOf({ pool, amount, apy, fixedRateBps }: Debt): { rate: string; monthly: string } {
  // A loan that exceeds the liquidity has no rate of its own, so it is shown with the current one.
  const lendable = Number(amount) > 0 && Number(amount) <= Number(pool.cash)
  const rate = fixedRateBps ? (fixedRateBps / 10_000).toFixed(4) : (apy ?? (lendable ? apyAfter(pool, amount) : pool.borrowApy))
  const share = fixedRateBps ? Number(rate) / 12 : monthlyShare(rate)
  return { rate, monthly: (Number(amount) * share).toFixed(pool.decimals) }
}
