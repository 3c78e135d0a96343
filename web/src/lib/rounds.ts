/** Decides when a page reads its snapshots again, so that its rate of calls does not depend on the rate of events. */

/** A node allows one IP address 50 calls a second. One page stays at a tenth, which leaves room for other tabs and people. */
export const callsPerSecond = 5
const minIntervalMillis = 1000
/** Figures get no older than this, even if something else on the page uses up the budget. */
const maxIntervalMillis = 30_000
/** Events that belong together arrive within this time. */
const settleMillis = 150

export class Rounds {
  #last = { at: Number.NEGATIVE_INFINITY, calls: 0 }
  #due = false
  readonly #calls: () => number
  readonly #round: () => void

  /** `calls` counts the calls made so far, and `round` starts the readings. */
  constructor(calls: () => number, round: () => void) {
    this.#calls = calls
    this.#round = round
  }

  /** Asks for a round. It starts once the budget has paid for the calls made since the previous round. */
  request(): void {
    if (this.#due) return
    this.#due = true
    setTimeout(() => this.#start(), settleMillis)
  }

  #start(): void {
    const cost = (1000 * (this.#calls() - this.#last.calls)) / callsPerSecond
    const elapsed = Math.abs(Date.now() - this.#last.at) // The clock may have been set back.
    const wait = Math.min(Math.max(cost, minIntervalMillis), maxIntervalMillis) - elapsed
    if (wait > 0) {
      setTimeout(() => this.#start(), wait)
      return
    }
    this.#due = false
    this.#last = { at: Date.now(), calls: this.#calls() }
    this.#round()
  }
}
