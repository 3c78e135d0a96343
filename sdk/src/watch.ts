import type { components } from './api.js'
import { admitted, bounded, type Coffer, errorOf, pause, pieces, vouch } from './client.js'
import { CofferError } from './codes.js'
import { inCoins } from './coins.js'

type Schemas = components['schemas']

/** One frame of a stream, with the node that sent it. */
export type Frame = { node: string } & (
  | ({ kind: 'ledger' } & Schemas['LedgerFrame']) // all events of one LogIndex
  | ({ kind: 'local' } & Schemas['LocalFrame']) // local to this node: unconfirmed deposits and signing sessions
  | ({ kind: 'health' } & Schemas['HealthFrame']) // an account's warning level, or a passed cut of its liquidation threshold
  | ({ kind: 'beat' } & Schemas['Beat']) // the stream is alive
  | ({ kind: 'reset' } & Schemas['Reset']) // events were missed, so read the snapshots again
)

/** A node that is silent for this long, which is more than two heartbeats, is replaced by the next. */
const silence = 12_000
const maxFrame = 4 << 20
/** A hidden tab disconnects after this time and then connects once a minute, as browsers allow six per host. */
const leave = 10_000
const page = (globalThis as { document?: Document }).document

/**
 * Streams the topics `account:ID`, `request:ID`, `outflow:N`, `markets`, `cluster` and `sessions` until `signal` aborts
 * or you leave the loop. Set `after` to a snapshot's `asOf` or a request's `logIndex`, or omit it to start now. If a
 * node fails, the next one takes over without losing or repeating events. Use one stream for all topics of a page,
 * because browsers open only six connections to a host.
 *
 * Accounts get `health` frames at the health factors 1.5, 1.2, 1.05 and 1. With `levels`, such as `['1.3', '1.1']`,
 * they get them at those instead, and each connection begins with one for every account. An empty list turns them off.
 */
export async function* watch(
  c: Coffer,
  topics: string[],
  options: { after?: number; signal?: AbortSignal; levels?: readonly (string | number)[] } = {},
): AsyncGenerator<Frame, void> {
  const { signal, levels } = options
  let after = options.after ?? 0
  let wait = 100
  for (let i = c.link.at; !signal?.aborted; i++) {
    const node = c.nodes[i % c.nodes.length]!
    const stop = new AbortController()
    const end = (): void => stop.abort()
    signal?.addEventListener('abort', end, { once: true })
    let quiet = setTimeout(end, silence)
    let unseen: ReturnType<typeof setTimeout> | undefined
    const hide = (): void => {
      clearTimeout(unseen)
      if (page?.hidden) unseen = setTimeout(end, leave)
    }
    page?.addEventListener('visibilitychange', hide)
    hide()
    try {
      await vouch(c, node)
      await admitted(c.link, node, false, stop.signal)
      const query = new URLSearchParams({ topics: topics.join(), after: String(after) })
      if (levels) query.set('levels', levels.join() || 'none')
      const answer = await fetch(`${node}/v1/events?${query}`, {
        signal: stop.signal,
        redirect: 'error',
        credentials: 'omit',
        cache: 'no-store',
      })
      c.link.traffic.observe(node, false, answer)
      if (!answer.ok) throw errorOf(node, answer.status, JSON.parse(await bounded(answer, stop.signal)))
      for await (const { id, event, data } of frames(answer, stop.signal)) {
        clearTimeout(quiet)
        quiet = setTimeout(end, silence)
        if (event === 'ledger' && id <= after) continue // Repeated events are dropped.
        const frame = { ...inCoins(c.assets, JSON.parse(data)), kind: event, node } as Frame
        yield frame
        // A heartbeat's ID is the stream's position rather than the current height, so resuming there loses nothing.
        after = Math.max(after, id, frame.kind === 'reset' ? frame.asOf : 0)
        wait = 100
      }
    } catch (e) {
      if (signal?.aborted) return
      if (e instanceof CofferError && !e.retryable) throw e
    } finally {
      clearTimeout(quiet)
      clearTimeout(unseen)
      page?.removeEventListener('visibilitychange', hide)
      signal?.removeEventListener('abort', end)
      end()
    }
    try {
      if (page?.hidden)
        await Promise.race([pause(60_000, signal), new Promise(seen => page.addEventListener('visibilitychange', seen, { once: true }))])
      else await pause(wait, signal)
    } catch {
      return
    }
    wait = Math.min(2 * wait, 5000)
  }
}

/** The frames of a text/event-stream. */
async function* frames(answer: Response, signal: AbortSignal): AsyncGenerator<{ id: number; event: string; data: string }> {
  let rest = ''
  for await (const part of pieces(answer, signal)) {
    rest += part
    if (rest.length > maxFrame) throw new Error('an event frame is too large')
    const whole = rest.split('\n\n')
    rest = whole.pop()!
    for (const frame of whole) {
      const lines = new Map(frame.split('\n').map(line => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1).trim()]))
      const data = lines.get('data')
      if (data) yield { id: Number(lines.get('id') ?? 0), event: lines.get('event') ?? '', data }
    }
  }
}
