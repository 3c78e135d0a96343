/** Decides whether a fact that a payer relies on is confirmed: by a certified proof, or by more nodes than may be dishonest. */

import { CofferError } from './codes.js'
import type { Coffer } from './connection.js'
import type { Row } from './keys/proof.js'
import { fetchOnce, pause, vouch } from './transport.js'

/**
 * Calls all nodes of the pinned cluster at once, and ignores their errors. It returns when all calls have ended, or when one of
 * them has called `finish`, which cancels the others.
 */
async function callAll(
  c: Coffer,
  call: (node: string, end: AbortSignal, finish: () => void) => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  signal?.throwIfAborted()
  const end = new AbortController()
  const finish = (): void => end.abort()
  const finished = new Promise(resolve => end.signal.addEventListener('abort', resolve))
  signal?.addEventListener('abort', finish)
  const calls = c.nodes.map(async node => {
    await vouch(c, node)
    if (!end.signal.aborted) await call(node, end.signal, finish)
  })
  await Promise.race([finished, Promise.allSettled(calls)])
  signal?.removeEventListener('abort', finish)
  signal?.throwIfAborted()
}

/** How long the other nodes may take to send a newer proof, once one has sent a valid proof. */
const stragglerMillis = 1000

/** Like `certifiedRow`, but it also counts the nodes that sent an invalid proof. */
export async function askProofs(c: Coffer, account: string, signal?: AbortSignal): Promise<{ row: Row | undefined; invalid: number }> {
  let row: Row | undefined
  let invalid = 0
  let timer: ReturnType<typeof setTimeout> | undefined
  const verify = async (node: string, end: AbortSignal, finish: () => void): Promise<void> => {
    const { proof } = await fetchOnce<{ proof: string }>(c.link, node, `/v1/accounts/${account}/proof`, { signal: end })
    const { provenRow } = await import('./keys/proof.js') // It needs elliptic curves, which the app's first page does not load.
    try {
      const next = provenRow(c.pin.genesis, account, proof)
      if (next.epoch >= c.link.epoch.number) c.link.epoch = { number: next.epoch, f: next.f, proven: true }
      if (!row || next.rootHeight > row.rootHeight) row = next
      timer ??= setTimeout(finish, stragglerMillis)
    } catch {
      invalid++
    }
  }
  await callAll(c, verify, signal).finally(() => clearTimeout(timer))
  return { row, invalid }
}

/** Returns the newest record of an account that any node proves, which may still be outdated. Only an abort throws. */
export async function certifiedRow(c: Coffer, account: string, signal?: AbortSignal): Promise<Row | undefined> {
  return (await askProofs(c, account, signal)).row
}

/** The number of nodes among which at least one is honest. One node never suffices, even where f is 0. */
export const nodesNeeded = (c: Coffer): number => Math.max(c.link.epoch.f, 1) + 1

/** Limits the wait for the current epoch, because a silent node would prolong it when the account has no proof yet. */
const epochMillis = 2000
/** The pause before the nodes are asked again, because one may be a moment behind. */
export const retryMillis = 500

interface Options {
  /** An account whose proof shows the current epoch, whose f may differ from that of the genesis. */
  account?: string | undefined
  signal?: AbortSignal | undefined
  /** How often the nodes are asked, half a second apart. Default: once. */
  tries?: number
}

export interface Confirmed<T> {
  value: T
  /** Whether f + 1 nodes gave the value as current. */
  verified: boolean
}

const keyOf = (value: unknown): string => JSON.stringify(value, (_, x) => (typeof x === 'bigint' ? `${x}n` : x))

const disagreement = (what: string) => new CofferError('NODES_DISAGREE', `the nodes disagree on ${what}: try again in a moment`)

/**
 * Returns the first value that `read` gives on f + 1 nodes. If fewer are configured, all must give it, and it is not verified.
 * Errors and undefined count for nothing. `read` should use `linearizable`, and return only the fields that must be equal.
 * It throws NODES_DISAGREE if the values differed, and NO_ANSWER if too few came.
 */
export async function confirmed<T>(
  c: Coffer,
  what: string,
  read: (node: string, end: AbortSignal) => Promise<T | undefined>,
  { account, signal, tries = 1 }: Options = {},
): Promise<Confirmed<T>> {
  if (account && !c.link.epoch.proven && c.nodes.length > nodesNeeded(c)) {
    const late = AbortSignal.timeout(epochMillis)
    await certifiedRow(c, account, signal ? AbortSignal.any([signal, late]) : late).catch(() => late.aborted || signal?.throwIfAborted())
  }
  for (let tried = 1; ; tried++) {
    const counts = new Map<string, number>()
    let result: Confirmed<T> | undefined
    const count = async (node: string, end: AbortSignal, finish: () => void): Promise<void> => {
      const value = await read(node, end)
      if (value === undefined) return
      const equal = (counts.get(keyOf(value)) ?? 0) + 1
      counts.set(keyOf(value), equal)
      if (equal < Math.min(nodesNeeded(c), c.nodes.length)) return
      result ??= { value, verified: equal >= nodesNeeded(c) }
      finish()
    }
    await callAll(c, count, signal)
    if (result) return result
    if (tried >= tries)
      throw counts.size > 1 ? disagreement(what) : new CofferError('NO_ANSWER', `too few nodes confirmed ${what}: try again in a moment`)
    await pause(retryMillis, signal)
  }
}

/** Reads a path without `minIndex`, because a node that reported a false log index could silence the others with it. */
function readNode<T>(c: Coffer, node: string, path: string, signal: AbortSignal, params: Record<string, string>): Promise<T> {
  const [route, given] = path.split('?')
  const query = new URLSearchParams({ ...Object.fromEntries(new URLSearchParams(given)), ...params })
  query.delete('minIndex')
  return fetchOnce(c.link, node, query.size > 0 ? `${route}?${query}` : route!, { signal })
}

/** Reads a path from one node, with every write that was acknowledged before the call. Without a leader, it fails in two seconds. */
export function linearizable<T>(c: Coffer, node: string, path: string, end: AbortSignal): Promise<T> {
  return readNode(c, node, path, end, { consistency: 'linearizable', wait: '2s' })
}

/**
 * Confirms a fact that a borrower needs even while the cluster has no leader. `read` reads paths from one node through `get`.
 * If too few nodes can read linearizably, their local state counts, unless a linearizable answer contradicts it.
 */
export async function confirmedRead<T>(
  c: Coffer,
  what: string,
  read: (get: <A>(path: string) => Promise<A>, node: string) => Promise<T | undefined>,
  options: Options = {},
): Promise<Confirmed<T>> {
  let current: T | undefined
  let leaderless = false
  const readCurrent = async (node: string, end: AbortSignal): Promise<T | undefined> => {
    try {
      const value = await read(path => linearizable(c, node, path, end), node)
      if (value !== undefined) current = value
      return value
    } catch (e) {
      leaderless ||= e instanceof CofferError && e.retryable && e.code !== 'NO_ANSWER'
      throw e
    }
  }
  try {
    return await confirmed(c, what, readCurrent, options)
  } catch (e) {
    if (!(leaderless && e instanceof CofferError && e.code === 'NO_ANSWER')) throw e
  }
  const { value } = await confirmed(c, what, (node, end) => read(path => readNode(c, node, path, end, {}), node), {
    signal: options.signal,
  })
  if (current !== undefined && keyOf(current) !== keyOf(value)) throw disagreement(what)
  return { value, verified: false }
}
