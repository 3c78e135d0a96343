/** Describes passed votes that lower a liquidation threshold. */
import type { Pool } from 'coffer-sdk'
import { bps, ticker, when } from './format.ts'
import type { Schemas } from './types.ts'

export type AfterCuts = Pick<Schemas['HealthAfterCuts'], 'cuts' | 'healthFactorShown'>

const schedule = ({ targetBps, nextStep, lastStep }: Schemas['ThresholdCut']) =>
  `to ${bps(targetBps)} ${nextStep === lastStep ? 'at' : `in steps from ${when(nextStep)} to`} ${when(lastStep)}`

export const endangers = (after: AfterCuts) => Number(after.healthFactorShown ?? 1) < 1

export function cutWarning(after: AfterCuts, pools: Pool[]): string {
  const sentences = after.cuts.map(cut => {
    const pool = pools.find(p => p.id === cut.pool)
    return `A passed vote lowers the liquidation threshold of ${pool ? ticker(pool) : 'your collateral'} ${schedule(cut)}.`
  })
  if (after.healthFactorShown) sentences.push(`At current prices, the health factor would then be ${after.healthFactorShown}.`)
  if (endangers(after)) sentences.push('The loan can be liquidated as soon as a step takes it below 1.')
  return sentences.join(' ')
}

/** Identifies what a warning tells the user. The steps of a cut do not change it. */
export const cutKeys = (after: AfterCuts) => ({ targets: after.cuts.map(c => `${c.pool}=${c.targetBps}`), urgent: endangers(after) })
