/** Reads a payout. Only the participants know of a signing session, so the other nodes are asked too. */
import { type Coffer, read } from 'coffer-sdk'
import { alone } from './cluster.svelte.ts'
import type { Schemas } from './types.ts'

export interface Payout {
  o: Schemas['OutflowDetail']
  w: Schemas['Why']
  /** The members who took part in a failed signing session but not in the next one. */
  left: string[]
}

/** How long another node may take, in milliseconds. The first node that is signing ends the wait. */
const patience = 5000

export async function readPayout(c: Coffer, id: number): Promise<Payout> {
  const look = async (on: Coffer, signal?: AbortSignal) => {
    const [o, w] = await Promise.all([read(on, '/v1/outflows/{id}', { id }, signal), read(on, '/v1/outflows/{id}/why', { id }, signal)])
    return { o, w }
  }
  let seen = await look(c)
  const signs = ({ o }: Pick<Payout, 'o'>) => o.state === 'PLANNED' && o.local.running.length > 0
  if (seen.o.state === 'PLANNED' && !signs(seen) && seen.o.local.signed.length === 0) {
    const signer = async (url: string) => {
      const other = await look(alone(c, url), AbortSignal.timeout(patience))
      if (!signs(other)) throw new Error('this node is not signing the payout')
      return other
    }
    seen = await Promise.any(c.nodes.map(signer)).catch(() => seen)
  }
  return { ...seen, left: remember(id, seen.o.local.running) }
}

/** By payout and input, the last signature that this page saw. */
const last = new Map<string, Schemas['Session']>()
const gone = new Map<number, string[]>()

function remember(id: number, running: Schemas['Session'][]): string[] {
  for (const now of running) {
    const key = `${id}/${now.input}`
    const before = last.get(key)
    if (before && before.session !== now.session)
      gone.set(
        id,
        [...new Set([...(gone.get(id) ?? []), ...before.parties])].filter(name => !now.parties.includes(name)),
      )
    last.set(key, now)
  }
  return gone.get(id) ?? []
}
