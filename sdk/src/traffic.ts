/** Keeps a client's calls within the rate limits that nodes announce. */

/** One rate limit of one node. Times are in milliseconds since 1970. */
interface Allowance {
  /** The node rejects calls before this time. */
  blockedUntil: number
  /** The interval between calls. It is 0 while at least half of the allowance is left. */
  spacingMillis: number
  lastCall: number
}

/** A longer Retry-After is shortened to this, so that one response cannot silence a node for good. */
const maxBlockSeconds = 60
const maxSpacingMillis = 1000

/** Reads a Retry-After header, which is a number of seconds or, from some proxies, a date. */
export function retryAfterSeconds(headers: Headers): number {
  const text = headers.get('Retry-After') ?? ''
  const seconds = /^\d+$/.test(text) ? Number(text) : Math.ceil((Date.parse(text) - Date.now()) / 1000)
  return Math.min(Math.max(seconds || 1, 1), maxBlockSeconds)
}

export class Traffic {
  #allowances = new Map<string, Allowance>()
  #calls = new Map<string, number>()
  #shared = new Map<string, Promise<unknown>>()

  /** Nodes limit POST requests separately. */
  #allowance(node: string, post: boolean): Allowance {
    const key = `${post} ${node}`
    const allowance = this.#allowances.get(key) ?? { blockedUntil: 0, spacingMillis: 0, lastCall: 0 }
    this.#allowances.set(key, allowance)
    return allowance
  }

  /** The number of calls made to a node so far. */
  calls(node: string): number {
    return this.#calls.get(node) ?? 0
  }

  /** Counts a call and returns 0 if it may be made now. Otherwise it returns the milliseconds to wait before asking again. */
  admit(node: string, post: boolean, now = Date.now()): number {
    const allowance = this.#allowance(node, post)
    const wait = Math.max(allowance.blockedUntil, allowance.lastCall + allowance.spacingMillis) - now
    // A wait beyond the maximum means that the clock was set back.
    if (wait > 0 && wait <= maxBlockSeconds * 1000) return wait
    allowance.lastCall = now
    this.#calls.set(node, this.calls(node) + 1)
    return 0
  }

  /** Records what a response says about the allowance. Other tabs and programs at the same IP address use it up too. */
  observe(node: string, post: boolean, { status, headers }: Pick<Response, 'status' | 'headers'>, now = Date.now()): void {
    const allowance = this.#allowance(node, post)
    if (status === 429) allowance.blockedUntil = now + 1000 * retryAfterSeconds(headers)
    const [limit = 0, remaining = 0, reset = 0] = ['Limit', 'Remaining', 'Reset'].map(name => Number(headers.get(`RateLimit-${name}`)))
    // Calls go a quarter slower than the allowance refills, until it has recovered.
    const low = remaining < limit / 2 && reset > 0
    allowance.spacingMillis = low ? Math.min((1250 * reset) / (limit - remaining), maxSpacingMillis) : 0
  }

  /**
   * Gives identical reads that start in the same turn of the event loop one response. A later read gets its own, because its caller
   * may know of a change that the earlier response does not show.
   */
  share<T>(key: string, read: () => Promise<T>): Promise<T> {
    const started = this.#shared.get(key)
    if (started) return started as Promise<T>
    const answer = read()
    this.#shared.set(key, answer)
    const close = (): void => void (this.#shared.get(key) === answer && this.#shared.delete(key))
    setTimeout(close)
    answer.then(close, close)
    return answer
  }
}
