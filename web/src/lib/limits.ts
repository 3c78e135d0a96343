/** The limits on deposits, withdrawals and loans, with their reasons. Amounts are decimal text in whole coins. */
import { type Pool, resolveMax } from 'coffer-sdk'
import { coins } from './format.ts'
import type { Schemas } from './types.ts'
import { refusal } from './words.ts'

/** A sentence about the pool's deficit. It is empty if there is none. */
export const deficit = (pool: Pool | undefined): string =>
  pool && Number(pool.deficit) > 0
    ? `The pool has a deficit of ${coins(pool.deficit, pool, 'up')}. If it is not covered, lenders bear it.`
    : ''

const reasons: Record<string, string> = {
  MIN_COLLATERAL: 'Collateral worth the minimum loan must remain until you repay your debt in full.',
  MAX_LTV: 'Your collateral must keep your debt within the loan-to-value limit.',
  HEALTH_FACTOR: 'Your collateral must keep your health factor at or above 1.',
  NO_LIQUIDITY: 'The pool has no more liquidity.',
  OUTFLOW_CAP: 'The hourly outflow cap limits each request.',
  BORROW_CAP: 'The pool’s borrow cap leaves no more room.',
  DEFICIT_LIMIT: 'The pool’s deficit limits each lender to their share of what is left.',
}

export interface Limit {
  /** An amount that is still accepted after the user has typed it. It is undefined if the whole balance can be withdrawn. */
  amount?: string
  /** Why more is not available, as a sentence. It is empty if the node does not say. */
  why: string
}

export function limitOf(health: Schemas['Health'], action: 'Withdraw' | 'Borrow', pool: string): Limit {
  const p = health.positions.find(x => x.pool === pool)
  if (!p || (action === 'Withdraw' && Number(p.supplied) === 0)) return { amount: '0', why: '' }
  if (action === 'Withdraw' && p.maxWithdraw === p.supplied) return { why: '' }
  const code = action === 'Borrow' ? p.maxBorrowLimit : p.maxWithdrawLimit
  const most = resolveMax(health, action, pool)
  return { amount: most === 'max' ? '0' : most, why: code ? (reasons[code] ?? refusal(code)) : '' }
}
