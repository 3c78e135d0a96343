/** An asset's recent oracle prices, as one node has sampled them. */
import { type Coffer, read } from 'coffer-sdk'

export interface Sample {
  time: number
  price: number
}

export interface PriceHistory {
  stepMillis: number
  /** Oldest first. */
  samples: Sample[]
}

const minute = 60_000
const maxSamples = 180
/** The longest step covers 30 days. A node keeps a sample per minute for a day, and one per hour before that. */
const longestStep = 240 * minute
const shorterSteps = [minute, 8 * minute, 60 * minute]

async function sample(c: Coffer, id: string, stepMillis: number): Promise<PriceHistory> {
  const from = new Date(Date.now() - maxSamples * stepMillis).toISOString()
  const { points } = await read(c, '/v1/pools/{id}/history', { id, step: `${stepMillis / minute}m`, from })
  const samples = points
    .slice(-maxSamples - 1)
    .map(p => ({ time: Date.parse(p.time), price: Number(p.price) }))
    .filter(s => s.price > 0 && Number.isFinite(s.time + s.price))
  return { stepMillis, samples: samples.sort((a, b) => a.time - b.time) }
}

/** Reads up to 30 days. A shorter history is read again with the shortest step that covers it. */
async function load(c: Coffer, id: string): Promise<PriceHistory> {
  const month = await sample(c, id, longestStep)
  const age = Date.now() - (month.samples[0]?.time ?? Date.now())
  const step = shorterSteps.find(millis => age < maxSamples * millis)
  return step ? sample(c, id, step) : month
}

const cache = new Map<string, { expires: number; history: PriceHistory }>()

/** Returns a pool's prices, which are cached for half a step. */
export async function priceHistory(c: Coffer, id: string): Promise<PriceHistory> {
  const cached = cache.get(id)
  if (cached && cached.expires > Date.now()) return cached.history
  const history = await load(c, id)
  cache.set(id, { expires: Date.now() + history.stepMillis / 2, history })
  return history
}

/** Plots at least one sample in a square of 100 units that includes `level`. The line is interrupted where samples are missing. */
export function plot({ samples, stepMillis }: PriceHistory, level?: number) {
  const prices = [...samples.map(s => s.price), ...(level ? [level] : [])]
  const high = Math.max(...prices)
  // The scale spans at least 30%, so that a small margin above the liquidation price looks small.
  const low = Math.min(...prices, 0.7 * high)
  const start = samples[0]?.time ?? 0
  const millis = (samples.at(-1)?.time ?? 0) - start
  const x = (time: number) => (millis ? Math.round((1000 * (time - start)) / millis) / 10 : 100)
  const y = (price: number) => Math.round((1000 * (high - price)) / (high - low)) / 10
  // A segment of no length makes an isolated sample visible as a dot.
  const parts = samples.map((s, i) =>
    s.time - (samples[i - 1]?.time ?? Number.NEGATIVE_INFINITY) > 2.5 * stepMillis
      ? `M${x(s.time)} ${y(s.price)}h0`
      : `L${x(s.time)} ${y(s.price)}`,
  )
  const path = parts.join('')
  return { path, millis, low, high, gapped: path.lastIndexOf('M') > 0, levelY: level ? y(level) : undefined }
}
