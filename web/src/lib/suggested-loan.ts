import { type Holding, health, type Pool } from 'coffer-sdk'
import { editable, typed } from './format.ts'
import { available } from './markets.ts'

/** It leaves a margin above the first warning level, below which a loan needs consent. */
const minHealthFactor = 1.55

/** Returns the amount for a form's field: `wanted`, or a smaller one with two significant digits if that would be risky or too much. */
export function suggestedLoan(wanted: string, collateral: Holding[], pool: Pool): string {
  const h = health(collateral, [])
  const safe =
    (Number(h.collateralValue) * Math.min(h.liquidationLtvBps / minHealthFactor, h.maxLtvBps)) / 10_000 / Number(pool.price?.high)
  // A pool that cannot make even the smallest loan has no useful suggestion.
  const liquidity = Number(available(pool))
  const most = liquidity > 0 && liquidity >= Number(pool.minBorrow) ? Math.min(safe, liquidity) : safe
  const unit = 10 ** Math.floor(Math.log10(most) - 1)
  return most > 0 && Number(typed(wanted, pool)) > most ? editable((Math.floor(most / unit) * unit).toFixed(8), pool) : wanted
}
