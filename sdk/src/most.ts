import { toDecimal, toUnits } from './amount.js'
import type { components } from './api.js'

type Health = components['schemas']['Health']

/** Limits that accruing interest lowers. */
const moving = ['MAX_LTV', 'HEALTH_FACTOR', 'BORROW_CAP', 'MIN_COLLATERAL']

/**
 * The amount that a Borrow, Withdraw or Repay from supply request has to name to take the most that is possible now, in whole coins.
 * It is 'max' where the whole balance is possible, or where nothing is: the preview then names the cause. A limit that accruing
 * interest lowers is reduced by a thousandth, so that it still holds when the request is applied.
 */
export function resolveMax(health: Health, action: string, pool: string): string {
  const p = health.positions.find(x => x.pool === pool)
  if (!p) return 'max'
  const withMargin = (amount: string, limit: string | undefined): string => {
    // A node names no limit if one more base unit would be accepted, but interest may still lower the amount.
    if (limit === undefined ? health.debtValue === '0' : !moving.includes(limit)) return amount
    const units = toUnits(amount, p.decimals)
    return toDecimal(units - units / 1000n, p.decimals)
  }
  if (action === 'Borrow') return withMargin(p.maxBorrow, p.maxBorrowLimit)
  if (action === 'Withdraw' && p.maxWithdraw !== p.supplied && p.maxWithdraw !== '0') return withMargin(p.maxWithdraw, p.maxWithdrawLimit)
  const most = p.maxRepayFromSupply
  return action === 'Repay from supply' && most !== undefined && most !== p.supplied && most !== p.owed ? most : 'max'
}
