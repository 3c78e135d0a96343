/** A lender's interest in one pool, in whole coins. The figures are for display. */
import { monthlyShare } from './cost.ts'
import type { Schemas } from './types.ts'

type Position = Pick<Schemas['Position'], 'pool' | 'supplied' | 'supplyApy' | 'decimals'>

export function earningsOf({ pool, supplied, supplyApy, decimals }: Position, summary: Schemas['Summary'] | undefined) {
  const lines = summary?.balances.find(b => b.side === 'collateral' && b.pool === pool)?.lines
  const line = (kind: string) => lines?.find(l => l.kind === kind)?.amount ?? '0'
  return {
    /** A node counts rounding as interest, so a new deposit begins a few base units below zero. */
    earned: lines && (line('interest').startsWith('-') ? '0' : line('interest')),
    lost: line('loss').startsWith('-') ? line('loss').slice(1) : undefined,
    monthly: (Number(supplied) * monthlyShare(supplyApy)).toFixed(decimals),
  }
}
