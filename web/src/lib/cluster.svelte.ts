/**
 * The app's view of the cluster. Each page reads snapshots with `live`, and one shared event stream signals when to
 * read them again. Figures are never taken from events.
 */
import { type Coffer, CofferError, connect, type Pin, read, pools as readPools, watch } from 'coffer-sdk'
import { onDestroy } from 'svelte'
import { alone } from './alone.ts'
import { payments } from './payments.ts'
import { storeKeys, withNewestKeys } from './rotated.ts'
import { Rounds } from './rounds.ts'
import { listing, nodeName } from './words.ts'

export { alone }

interface Start {
  nodes: string[]
  pin?: Pin
  notifier?: string
}

/** The connection's state: which node is in use, and how current it is. */
export const net = $state({
  client: undefined as Coffer | undefined,
  /** Why there is no client. */
  failed: undefined as unknown,
  logIndex: 0,
  url: '',
  node: '',
  leader: '',
  /** When the last frame arrived. */
  heard: 0,
  /** A node that went silent and was replaced, and when it was last heard. */
  left: undefined as { node: string; since: number } | undefined,
  now: Date.now(),
  /** Whether the page's server supplied a pin. Without one, its keys are checked only against the other nodes. */
  pinned: false,
  /** The base URL of a hosted notifier without a trailing slash, or empty if there is none. */
  notifier: '',
  /** The escrow guardians in the pin of the page's server. */
  guardians: [] as NonNullable<Pin['guardians']>,
  /** The pin that this browser stored on an earlier visit, if the nodes no longer match it. */
  stalePin: undefined as Pin | undefined,
})

setInterval(() => {
  net.now = Date.now()
}, 1000)

/** A node counts as silent after this time, which is more than two heartbeats. */
const silence = 12_000
export const silent = () => net.heard > 0 && net.now - net.heard > silence

const kept = 'coffer.pin'

export async function start() {
  for (let wait = 500; !net.client; wait = Math.min(wait * 2, 8000)) {
    let stored: Pin | undefined
    try {
      const answer = await fetch('/_/start.json', { signal: AbortSignal.timeout(10_000) })
      // A busy server may still have a pin, so only a missing file means that there is none.
      if (!answer.ok && answer.status !== 404) {
        wait = Math.max(wait, 1000 * Math.min(Number(answer.headers.get('Retry-After')) || 0, 60))
        throw new CofferError('NO_ANSWER')
      }
      const { nodes, pin, notifier = '' }: Start = answer.ok ? await answer.json() : { nodes: [] }
      net.notifier = notifier
      net.guardians = pin?.guardians ?? []
      stored = pin ? undefined : remember()
      const remembered = pin ?? stored
      const c = await connect({
        nodes: nodes.length > 0 ? nodes : [location.origin],
        onNewKeys: storeKeys,
        payments,
        ...(remembered && { pin: remembered }),
      })
      listing.assets = Object.values(c.assets)
      net.client = { ...c, pin: withNewestKeys(c.pin) }
      net.pinned = pin !== undefined
      net.failed = undefined
      if (!pin) store(c.pin)
      follow()
      refreshAll()
    } catch (error) {
      net.failed = error
      if (error instanceof CofferError && error.code === 'PIN_MISMATCH') net.stalePin = stored
      if (error instanceof CofferError && !error.retryable && error.code !== 'NO_KEYS') return
      await new Promise(done => setTimeout(done, wait))
    }
  }
}

function remember(): Pin | undefined {
  try {
    const pin = JSON.parse(localStorage.getItem(kept) ?? '') as Pin
    return Array.isArray(pin.keys) && pin.chains ? pin : undefined
  } catch {
    return undefined
  }
}

function store(pin: Pin) {
  try {
    localStorage.setItem(kept, JSON.stringify(pin))
  } catch {
    // The browser blocks storage, so the pin lasts for this visit only.
  }
}

/** Forgets the stored pin and starts again, which trusts whichever cluster answers. */
export function resetPin() {
  localStorage.removeItem(kept)
  location.reload()
}

/** A snapshot that is refreshed while its page is shown. */
export class Live<T> {
  /** The last value read. It is kept if a later read fails, and the page shows its age. */
  value = $state.raw<T>()
  at = $state(0)
  failed = $state.raw<unknown>()
  /** When the reading of `value` began. */
  began = Number.POSITIVE_INFINITY
  #busy = false
  #again = false

  constructor(
    readonly topics: string[],
    private readonly read: (c: Coffer) => Promise<T>,
  ) {}

  get busy(): boolean {
    return this.#busy
  }

  /** Reads at once, or after the reading in progress. Call it when the input changes; events are followed without it. */
  async refresh(): Promise<void> {
    if (!net.client) return
    if (this.#busy) {
      this.#again = true
      return
    }
    this.#busy = true
    try {
      const began = Date.now()
      this.value = await this.read(net.client)
      this.began = began
      this.at = Date.now()
      this.failed = undefined
    } catch (error) {
      this.failed = error
    }
    this.#busy = false
    if (this.#again) {
      this.#again = false
      await this.refresh()
    }
  }
}

const shown = new Set<Live<unknown>>()

/** When the reading of the oldest snapshot on the page began. The page's figures may miss anything that happened later. */
export const oldestReading = () => Math.min(Date.now(), ...[...shown].map(l => l.began))

/** Creates a live snapshot. Call it while a component is created. It ends with the component. */
export function live<T>(topics: string[], read: (c: Coffer) => Promise<T>): Live<T> {
  const l = new Live(topics, read)
  shown.add(l as Live<unknown>)
  void l.refresh()
  follow()
  onDestroy(() => {
    shown.delete(l as Live<unknown>)
    follow()
  })
  return l
}

let stream: AbortController | undefined
let followed = ''
let soon = false

/** Restarts the stream if the topics changed. Navigation changes several at once, so the check is deferred. */
function follow() {
  if (soon) return
  soon = true
  queueMicrotask(() => {
    soon = false
    const topics = [...new Set(['cluster', ...[...shown].flatMap(l => l.topics)])].sort()
    if (!net.client || (topics.join() === followed && stream)) return
    followed = topics.join()
    stream?.abort()
    stream = new AbortController()
    void listen(net.client, topics, stream.signal)
  })
}

async function listen(c: Coffer, topics: string[], signal: AbortSignal) {
  while (!signal.aborted) {
    try {
      let first = true
      for await (const frame of watch(c, topics, { after: 0, signal })) {
        if (frame.node !== net.url) void meet(c, frame.node)
        // The stream does not report what happened between the snapshots and its start.
        if (first) changed()
        first = false
        net.heard = Date.now()
        if (frame.kind === 'beat') {
          net.logIndex = Number(frame.logIndex)
          net.leader = frame.leader
        } else {
          if (frame.kind === 'ledger') net.logIndex = Math.max(net.logIndex, frame.logIndex)
          changed()
        }
      }
    } catch {
      if (signal.aborted) return
    }
    await new Promise(done => setTimeout(done, 1000))
  }
}

/** Records that the stream now comes from another node. */
async function meet(c: Coffer, url: string) {
  if (net.url) net.left = { node: net.node, since: net.heard }
  net.url = url
  net.node = nodeName(url)
  const status = await read(alone(c, url), '/v1/status').catch(() => undefined)
  if (status && net.url === url) net.node = nodeName(url, status.name)
  if (net.left?.node === net.node) net.left = undefined
}

const calls = () => net.client?.link.traffic.calls(net.client.nodes[net.client.link.at] ?? '') ?? 0
const rounds = new Rounds(calls, refreshAll)
const changed = () => rounds.request()

/** Starts all readings together, so that the SDK shares those that are identical. One that is in progress is left for the next round. */
function refreshAll() {
  for (const l of shown) {
    if (l.busy) changed()
    else void l.refresh()
  }
}

// Interest accrues and prices age without events. The timer also keeps the page current while the stream is silent.
setInterval(() => {
  if (!document.hidden) changed()
}, 5000)

document.addEventListener('visibilitychange', () => {
  if (document.hidden) {
    setTimeout(() => {
      if (document.hidden) stream?.abort()
    }, 10_000)
  } else {
    followed = ''
    follow()
  }
})

export const pools = () => live(['markets'], readPools)
