/** The history of each pool's borrow and supply rates, as a node has recorded it. */
import { type Coffer, read } from 'coffer-sdk'
import type { Schemas } from './types.ts'

export interface Rates {
  /** The period, such as "30 days". It is shorter for a young cluster. */
  over: string
  /** By pool, oldest first. */
  of: Record<string, Schemas['PoolPoint'][]>
}

const minute = 60_000
/** A chart has thirty points. If less than a third of them exist, a shorter interval is used. */
const points = 30
const scales = [
  ['24h', 1440 * minute, 'days'],
  ['1h', 60 * minute, 'hours'],
  ['1m', minute, 'minutes'],
] as const

async function load(c: Coffer): Promise<Rates> {
  const [first = '', ...others] = Object.keys(c.grammar.pools)
  for (const [step, millis, unit] of scales) {
    const from = new Date(Date.now() - points * millis).toISOString()
    const ask = async (id: string) => [id, (await read(c, '/v1/pools/{id}/history', { id, step, from })).points] as const
    const one = await ask(first)
    if (one[1].length > points / 3 || unit === 'minutes')
      return { over: `${points} ${unit}`, of: Object.fromEntries([one, ...(await Promise.all(others.map(ask)))]) }
  }
  return { over: '', of: {} }
}

let kept: { at: number; of: Promise<Rates | undefined> } | undefined

/** Returns the rates, cached for ten minutes. The result is undefined if the node has no history. */
export function rates(c: Coffer): Promise<Rates | undefined> {
  if (!kept || Date.now() - kept.at > 10 * minute) kept = { at: Date.now(), of: load(c).catch(() => undefined) }
  return kept.of
}

/** An SVG path for a step chart, in which each rate holds until the next one. */
export function path(values: number[], width: number, height: number, top: number): string {
  const y = (v: number) => Math.round((height - (top > 0 ? v / top : 0) * height) * 10) / 10
  const x = (i: number) => Math.round((i * width * 10) / values.length) / 10
  return values.map((v, i) => `${i ? 'V' : 'M0 '}${y(v)}H${x(i + 1)}`).join('')
}
