/** Compares the coins that the cluster holds with what it owes. */
import { type Pool, toDecimal, toUnits } from 'coffer-sdk'
import type { Schemas } from './types.ts'

/** Members sign no payouts on an older reconciliation. */
const maxAgeMillis = 600_000

/** The amounts are whole coins, and all belong to one count. A pool's balances are newer, so they must not be compared with these. */
export function reservesOf(custody: Schemas['Custody'], pool: Pick<Pool, 'decimals' | 'deficit'>, now: number) {
  const units = (amount: string) => toUnits(amount, pool.decimals)
  const required = units(custody.mustHold ?? '0')
  const recent = custody.good !== undefined && now - Date.parse(custody.good) < maxAgeMillis
  // The ledger stops requiring coins whose loss it has recorded as a deficit, but still owes them.
  const complete = units(custody.missing) === 0n && units(pool.deficit) === 0n
  return {
    required: toDecimal(required, pool.decimals),
    counted: custody.counted,
    covered: complete && recent && units(custody.amount) >= required,
  }
}
