/** The health that nodes report, but never better than their own positions and prices imply. */
import { type Estimate, type Holding, health, type Pool, toUnits } from 'coffer-sdk'
import type { Schemas } from './types.ts'

type Factor = Pick<Estimate, 'healthFactor' | 'healthFactorShown'>

/** While a price is suspect, nodes use a worse one that they do not show, so their factor counts if it is lower. */
export function worse(told: Factor | undefined, own: Factor): string | null {
  const of = (f: Factor) => toUnits(f.healthFactor ?? '0', 18)
  return told && (own.healthFactor === null || (told.healthFactor !== null && of(told) < of(own)))
    ? told.healthFactorShown
    : own.healthFactorShown
}

/** Whether an account's collateral is in an escrow, and so in none of its positions. */
export const isEscrowed = (told: Schemas['Health']) =>
  Number(told.collateralValue) > 0 && !told.positions.some(p => Number(p.supplied) > 0 || Number(p.collateral) > 0)

export function healthOf(told: Schemas['Health'], pools: Pool[]): string | null {
  const held = (part: 'collateral' | 'owed'): Holding[] =>
    told.positions.flatMap(p => {
      const pool = pools.find(x => x.id === p.pool)
      return pool && Number(p[part]) > 0 ? [{ pool, amount: p[part] }] : []
    })
  return told.unknown || isEscrowed(told) ? told.healthFactorShown : worse(told, health(held('collateral'), held('owed')))
}

/** The first two warning levels of `coffer notify`. A loan can be opened below the first, with consent. */
export const [goodFrom, dangerBelow] = [1.5, 1.2]

export const inDanger = (shown: string | null) => shown !== null && Number(shown) < dangerBelow

/** A health factor in one word, which is also the name of its color in app.css. */
export const rating = (shown: string) => (inDanger(shown) ? 'danger' : Number(shown) < goodFrom ? 'fair' : 'good')
