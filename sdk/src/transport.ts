/** Calls nodes over HTTP, after checking that they belong to the pinned cluster. */
import type { components } from './api.js'
import { type Code, CofferError, wordsOf } from './codes.js'
import type { Coffer, Link, Pin } from './connection.js'
import { retryAfterSeconds } from './traffic.js'

type Schemas = components['schemas']

/** Makes later reads wait for a log index that a node has reported. */
export function noteWrite(link: Link, logIndex: number | undefined): void {
  if (logIndex && Number.isSafeInteger(logIndex) && logIndex > link.seen) link.seen = logIndex
}

export function pinOf(cluster: Schemas['Cluster']): Pin {
  if (!Array.isArray(cluster.keys) || !Array.isArray(cluster.chains))
    throw new CofferError('NO_ANSWER', 'a node did not identify its cluster')
  return {
    cluster: cluster.cluster,
    genesis: cluster.genesis,
    keys: cluster.keys.map(({ key, scheme, masterPub }) => ({ key, scheme, masterPub })),
    chains: Object.fromEntries(cluster.chains.map(chain => [chain.name, chain.caip2])),
    ...(cluster.chains.some(chain => chain.taproot) && { taproot: true }),
  }
}

/** Throws if a node reports another cluster than the pinned one. */
export function compare(pin: Pin, named: Pin, node: string): void {
  const differ = (what: string): never => {
    throw new CofferError('PIN_MISMATCH', `${node} does not belong to the pinned cluster (its ${what} differs): do not use it`, { node })
  }
  if (named.cluster !== pin.cluster) differ('cluster ID')
  if (named.genesis !== pin.genesis) differ('genesis')
  if (named.keys.length === 0 && pin.keys.length > 0) {
    throw new CofferError('NO_ANSWER', `${node} has just started and does not have the cluster's keys yet`, { node })
  }
  for (const key of pin.keys) {
    const same = named.keys.find(other => other.key === key.key)
    if (same?.masterPub !== key.masterPub || same.scheme !== key.scheme) differ(`master key ${key.key}`)
  }
  for (const [name, caip2] of Object.entries(pin.chains)) {
    if (named.chains[name] !== caip2) differ(`ID for chain ${name}`)
  }
}

interface Call {
  /** The `id` that the response must have. */
  id?: string | undefined
  body?: unknown
  signal?: AbortSignal | undefined
  /** The timeout for one node, in milliseconds. */
  patience?: number
  /** A successful response is a CSV file, which is returned as text. */
  csv?: boolean
  /** Converts the response. If it throws INVALID_ANSWER, the next node is asked. */
  convert?: (answer: unknown) => unknown
}

/** The size limit of a response. */
const maxAnswer = 16 << 20

/** Waits until the node's rate limit allows another call. */
export async function admitted(link: Link, node: string, post: boolean, signal?: AbortSignal): Promise<void> {
  for (let wait = link.traffic.admit(node, post); wait > 0; wait = link.traffic.admit(node, post)) await pause(wait, signal)
}

export async function fetchOnce<T>(link: Link, node: string, path: string, call: Call): Promise<T> {
  const { body, signal, patience = 10_000, csv } = call
  await admitted(link, node, body !== undefined, signal)
  const late = AbortSignal.timeout(patience)
  const end = signal ? AbortSignal.any([signal, late]) : late
  const init: RequestInit = { signal: end, redirect: 'error', credentials: 'omit' }
  if (body !== undefined)
    Object.assign(init, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) })
  let answer: Response
  let out: unknown
  let file: string | undefined
  try {
    answer = await fetch(node + path, init)
    link.traffic.observe(node, body !== undefined, answer)
    const whole = await bounded(answer, end)
    if (csv && answer.ok && answer.headers.get('Content-Type')?.startsWith('text/csv')) file = whole
    else out = answer.status === 429 ? rateLimited(answer, whole) : JSON.parse(whole)
  } catch (cause) {
    signal?.throwIfAborted()
    throw new CofferError('NO_ANSWER', `${node} did not respond`, { node, cause })
  }
  if (file !== undefined) return file as T
  if (answer.ok && !csv && typeof out === 'object' && out !== null) return out as T
  throw errorOf(node, answer.status, out)
}

/** Converts the body of a node's unsuccessful response. */
export function errorOf(node: string, status: number, body: unknown): CofferError {
  const problem = body as Partial<Schemas['Problem']> | null
  // Nodes always send `retryable`. An error without it comes from a proxy, which may have forwarded the call.
  if (typeof problem?.code !== 'string' || typeof problem.retryable !== 'boolean')
    return new CofferError('NO_ANSWER', `${node} did not respond like a Coffer node (HTTP status ${status})`, { node })
  // A node can fail after it has forwarded a request, so an internal error counts as a lost response and not as a rejection.
  if (problem.code === 'INTERNAL') problem.retryable = true
  return new CofferError(problem.code as Code, problem.detail || wordsOf(problem.code), { ...problem, node })
}

/** The problem in a response with status 429. A proxy in front of the node may send one in any format. */
function rateLimited(answer: Response, body: string): Partial<Schemas['Problem']> {
  const problem = { code: 'OVERLOADED', retryable: true, retryAfter: retryAfterSeconds(answer.headers) } as const
  try {
    return { ...JSON.parse(body), ...problem }
  } catch {
    return problem
  }
}

/** Reads a response of at most 16 MiB. */
export async function bounded(answer: Response, end: AbortSignal): Promise<string> {
  let out = ''
  for await (const part of pieces(answer, end)) {
    out += part
    if (out.length > maxAnswer) throw new Error('the response is too large')
  }
  return out
}

/**
 * Yields a response's text as it arrives, until the signal aborts. Not every browser can iterate over a body, and
 * Node.js 20 loses the signal passed to `fetch` after a garbage collection.
 */
export async function* pieces(answer: Response, signal: AbortSignal): AsyncGenerator<string> {
  const reader = answer.body?.getReader()
  const words = new TextDecoder()
  const stop = (): void => void reader?.cancel().catch(() => undefined)
  if (signal.aborted) stop()
  else signal.addEventListener('abort', stop, { once: true })
  try {
    for (let next = await reader?.read(); next && !next.done; next = await reader?.read()) yield words.decode(next.value, { stream: true })
  } finally {
    signal.removeEventListener('abort', stop)
    await reader?.cancel().catch(() => undefined)
  }
}

/** A node with more log entries than this left to apply has just started, and shows outdated balances. */
const maxLag = 1000

/** Resolves once a node is known to belong to the pinned cluster and to have caught up. */
export function vouch(c: Coffer, node: string): Promise<void> {
  const before = c.link.vouched.get(node)
  if (before) return before
  const now = fetchOnce<Schemas['Cluster']>(c.link, node, '/v1/cluster', {}).then(cluster => {
    compare(c.pin, pinOf(cluster), node)
    if ((cluster.lag ?? 0) > maxLag) throw new CofferError('NO_ANSWER', `${node} has just started and is still catching up`, { node })
  })
  c.link.vouched.set(node, now)
  now.catch(e => {
    if (e?.code !== 'PIN_MISMATCH') c.link.vouched.delete(node)
  })
  return now
}

/** A call that an overloaded node rejected is retried once, if the requested wait is no longer than this. */
const maxRetrySeconds = 5

/** Calls the nodes, and retries once after the wait that an overloaded node requests. */
export async function ask<T>(c: Coffer, path: string, call: Call = {}): Promise<T> {
  try {
    return await askInTurn(c, path, call)
  } catch (e) {
    if (!(e instanceof CofferError && e.code === 'OVERLOADED' && e.retryAfter && e.retryAfter <= maxRetrySeconds)) throw e
    await pause(1000 * e.retryAfter, call.signal)
    return askInTurn(c, path, call)
  }
}

/** Calls the nodes in turn until one responds or returns an error that is not retryable. */
async function askInTurn<T>(c: Coffer, path: string, call: Call, seen = c.link.seen): Promise<T> {
  const from = c.link.at
  const awaited = new RegExp(`([?&]minIndex=)${seen}(?=&|$)`)
  let last: unknown
  for (let i = 0; i < c.nodes.length; i++) {
    const at = (from + i) % c.nodes.length
    try {
      await vouch(c, c.nodes[at]!)
      const out = await fetchOnce<T>(c.link, c.nodes[at]!, path, call)
      if (call.id !== undefined && (out as { id?: unknown }).id !== call.id)
        throw new CofferError('NO_ANSWER', `${c.nodes[at]} returned a different account than the one requested`, { node: c.nodes[at]! })
      const converted = call.convert ? (call.convert(out) as T) : out
      c.link.at = at
      return converted
    } catch (e) {
      const waited = seen > 0 && awaited.test(path)
      // The caller's deadline can be shorter than the node's wait.
      if (waited && call.signal?.aborted && call.signal.reason?.name === 'TimeoutError') void forgetFalseIndex(c.link, c.nodes[at]!, seen)
      if (!(e instanceof CofferError && e.retryable)) throw e
      if (e.code === 'TIMEOUT' && waited && (await forgetFalseIndex(c.link, c.nodes[at]!, seen, call.signal)))
        return askInTurn(
          c,
          path.replace(awaited, (_, name) => `${name}${c.link.seen}`),
          call,
          0,
        )
      last = e
    }
  }
  throw last
}

/** Lowers `seen` if a linearizable read shows that the log has not reached it. Otherwise one false report would block every read. */
async function forgetFalseIndex(link: Link, node: string, seen: number, signal?: AbortSignal): Promise<boolean> {
  const head = fetchOnce<Schemas['Cluster']>(link, node, '/v1/cluster?consistency=linearizable&wait=2s', { signal })
  const { asOf } = await head.catch(() => ({ asOf: seen }))
  if (!Number.isSafeInteger(asOf) || asOf < 0 || asOf >= seen) return false
  if (link.seen === seen) link.seen = asOf
  return true
}

/** Resolves to undefined if the node reports the `unknown` code. */
export async function found<T>(answer: Promise<T>, unknown: Code = 'UNKNOWN_ACCOUNT'): Promise<T | undefined> {
  try {
    return await answer
  } catch (e) {
    if (e instanceof CofferError && e.code === unknown) return undefined
    throw e
  }
}

export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      clearTimeout(timer)
      reject(signal?.reason)
    }
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', stop)
      resolve()
    }, ms)
    if (signal?.aborted) stop()
    else signal?.addEventListener('abort', stop, { once: true })
  })
}
