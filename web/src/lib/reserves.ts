/** Compares the coins that the cluster holds with what it owes. */
import { type Pool, toDecimal, toUnits } from 'coffer-sdk'
import type { Schemas } from './types.ts'

/** Members sign no payouts on an older reconciliation. */
const maxAgeMillis = 600_000

/** The amounts are whole coins, and the pool's supplied − borrowed ± `other` is exactly `required`. */
export function reservesOf(custody: Schemas['Custody'], pool: Pool, now: number) {
  const units = (amount: string) => toUnits(amount, pool.decimals)
  const owed = units(custody.books) - units(custody.leaving)
  const required = owed > 0n ? owed : 0n
  const other = required - units(pool.supplied) + units(pool.borrowed)
  const recent = custody.good !== undefined && now - Date.parse(custody.good) < maxAgeMillis
  // The ledger stops requiring coins whose loss it has recorded as a deficit, but still owes them.
  const short = units(custody.missing) + units(pool.deficit)
  return {
    required: toDecimal(required, pool.decimals),
    sign: other < 0n ? '−' : '+',
    other: toDecimal(other < 0n ? -other : other, pool.decimals),
    short: short > 0n ? toDecimal(short, pool.decimals) : undefined,
    covered: short === 0n && recent && units(custody.amount) >= required,
  }
}
