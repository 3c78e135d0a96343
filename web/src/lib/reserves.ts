/** Compares the coins that the cluster holds with what it owes. */
import { type Pool, toDecimal, toUnits } from 'coffer-sdk'
import type { Schemas } from './types.ts'

/** Members sign no payouts on an older reconciliation. */
const maxAgeMillis = 600_000

/** The amounts are whole coins, and all belong to one count. A pool's balances are newer, so they must not be compared with these. */
export function reservesOf(custody: Schemas['Custody'], pool: Pick<Pool, 'decimals' | 'deficit'>, now: number) {
  const units = (amount: string) => toUnits(amount, pool.decimals)
  // Nodes of earlier releases report only the largest parts of what is required.
  const owed = custody.mustHold ? units(custody.mustHold) : units(custody.books) - units(custody.leaving)
  const required = owed > 0n ? owed : 0n
  const recent = custody.good !== undefined && now - Date.parse(custody.good) < maxAgeMillis
  // The ledger stops requiring coins whose loss it has recorded as a deficit, but still owes them.
  const complete = units(custody.missing) === 0n && units(pool.deficit) === 0n
  return {
    required: toDecimal(required, pool.decimals),
    /** Nodes of earlier releases report only the time of a count that found nothing missing. */
    counted: custody.counted ?? (units(custody.missing) === 0n ? custody.good : undefined),
    covered: complete && recent && units(custody.amount) >= required,
  }
}
