import { shownFactor, toDecimal, toUnits } from './amount.js'
import type { Pool } from './client.js'

/** An amount in a pool, as decimal text: "0.5" BTC. */
export interface Holding {
  pool: Pool
  amount: string
}

export interface Estimate {
  /** USD */
  collateralValue: string
  debtValue: string
  /** The exact value, or null without debt. Below 1, the account can be liquidated. */
  healthFactor: string | null
  /** For display, as nodes format it: two decimals, and never 1.00 below 1. */
  healthFactorShown: string | null
  /** It is null if there is debt but no collateral. */
  ltvBps: number | null
  /** The LTV limit and the liquidation threshold, each weighted by collateral value. */
  maxLtvBps: number
  liquidationLtvBps: number
}

interface Leg {
  units: bigint
  decimals: number
  low: bigint
  ltv: bigint
  lt: bigint
  value: bigint
}

const usd = 8
const up = (a: bigint, b: bigint): bigint => (a + b - 1n) / b

/** Returns a coin's price as collateral: the low price, capped at one dollar for a stablecoin. */
function worth(pool: Pool): bigint {
  const low = toUnits(pool.price?.low ?? '0', usd)
  return pool.stable && low > 10n ** 8n ? 10n ** 8n : low
}

function weigh(collateral: readonly Holding[]): Leg[] {
  return collateral.map(({ pool, amount }) => {
    const units = toUnits(amount, pool.decimals)
    const low = worth(pool)
    const value = (units * low) / 10n ** BigInt(pool.decimals)
    return { units, decimals: pool.decimals, low, value, ltv: BigInt(pool.ltvBps), lt: BigInt(pool.liquidationThresholdBps) }
  })
}

function owes(debt: readonly Holding[]): bigint {
  return debt.reduce((sum, { pool, amount }) => {
    return sum + up(toUnits(amount, pool.decimals) * toUnits(pool.price?.high ?? '0', usd), 10n ** BigInt(pool.decimals))
  }, 0n)
}

const sum = (legs: Leg[], of: (leg: Leg) => bigint): bigint => legs.reduce((n, leg) => n + of(leg), 0n)

/** Computes the health of collateral and debt at the pools' current prices, as the ledger does. */
export function health(collateral: readonly Holding[], debt: readonly Holding[]): Estimate {
  const legs = weigh(collateral)
  const d = owes(debt)
  const v = sum(legs, l => l.value)
  const factor = d === 0n ? null : (sum(legs, l => l.value * l.lt) * 10n ** 18n) / (d * 10_000n)
  return {
    collateralValue: toDecimal(v, usd),
    debtValue: toDecimal(d, usd),
    healthFactor: factor === null ? null : toDecimal(factor, 18),
    healthFactorShown: factor === null ? null : shownFactor(factor),
    ltvBps: d === 0n ? 0 : v === 0n ? null : Number(up(d * 10_000n, v)),
    maxLtvBps: v === 0n ? 0 : Number(sum(legs, l => l.value * l.ltv) / v),
    liquidationLtvBps: v === 0n ? 0 : Number(sum(legs, l => l.value * l.lt) / v),
  }
}

/** Returns a pool with the liquidation threshold that its pending cut leads to, for use with `health` and `soldBelow`. */
export const afterCut = (pool: Pool): Pool => (pool.thresholdCut ? { ...pool, liquidationThresholdBps: pool.thresholdCut.targetBps } : pool)

/** Returns the largest new loan from `pool` against this collateral, within its liquidity and borrow cap. */
export function mostLoan(collateral: readonly Holding[], pool: Pool): string {
  const high = toUnits(pool.price?.high ?? '0', usd)
  if (high === 0n) return '0'
  const value = sum(weigh(collateral), l => l.value * l.ltv) / 10_000n
  const bounds = [(value * 10n ** BigInt(pool.decimals)) / high, toUnits(pool.cash, pool.decimals)]
  if (pool.borrowHeadroom !== undefined) bounds.push(toUnits(pool.borrowHeadroom, pool.decimals))
  return toDecimal(
    bounds.reduce((a, b) => (a < b ? a : b)),
    pool.decimals,
  )
}

/**
 * Returns the liquidation price of `collateral[of]` if other prices stay the same, and the fall to it in thousandths,
 * rounded conservatively. It returns null if the other collateral alone covers the debt.
 */
export function soldBelow(
  collateral: readonly Holding[],
  debt: readonly Holding[],
  of = 0,
): { price: string; fallPermille: number } | null {
  const legs = weigh(collateral)
  const leg = legs[of]
  if (!leg || leg.units === 0n || leg.lt === 0n || leg.low === 0n) return null
  const others = sum(legs, l => (l === leg ? 0n : l.value * l.lt))
  const rest = owes(debt) * 10_000n - others
  if (rest <= 0n) return null
  const price = up(up(rest, leg.lt) * 10n ** BigInt(leg.decimals), leg.units) - 1n
  return { price: toDecimal(price, usd), fallPermille: price >= leg.low ? 0 : Number(((leg.low - price) * 1000n) / leg.low) }
}
