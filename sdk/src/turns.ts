/** A nonce reserved for a prepared message until its outcome is known or it can no longer be signed. */
export interface Turn {
  account: string
  nonce: bigint
  /** Whether earlier requests were still pending when it was prepared. */
  behind: boolean
  /** The message's ID, once it is rendered. */
  text: string
  /** Whether it was submitted. */
  sent: boolean
  /** When the message expires, by the local clock. */
  until: number
  /** If it aborts before the message is submitted, the nonce is released. */
  signal?: AbortSignal
}

/** Assigns nonces. An account's requests are executed in the order of their nonces, without gaps. */
export class Turns {
  #held: Turn[] = []
  #lines = new Map<string, Promise<unknown>>()

  /** Runs the functions for each signer one at a time, in the order of the calls. */
  inLine<T>(signer: string, run: () => Promise<T>): Promise<T> {
    const next = (this.#lines.get(signer) ?? Promise.resolve()).then(run, run)
    this.#lines.set(signer, next)
    return next
  }

  #live(): Turn[] {
    this.#held = this.#held.filter(t => t.until > Date.now() && (t.sent || !t.signal?.aborted))
    return this.#held
  }

  /** Reserves the account's first free nonce at or after `from`. `due` is the nonce that the ledger expects next. */
  take(account: string, due: bigint, from: bigint, hold: Pick<Turn, 'until' | 'signal'>): Turn {
    const taken = new Set(this.#live().flatMap(t => (t.account === account ? [t.nonce] : [])))
    let nonce = from
    while (taken.has(nonce)) nonce++
    const turn = { ...hold, account, nonce, behind: nonce > due, text: '', sent: false }
    this.#held.push(turn)
    return turn
  }

  holds(account: string): boolean {
    return this.#live().some(t => t.account === account)
  }

  of(text: string): Turn | undefined {
    return this.#live().find(t => t.text === text)
  }

  /** Returns the turns that must finish before this one. */
  before(turn: Turn): Turn[] {
    return this.#live().filter(t => t.account === turn.account && t.nonce < turn.nonce)
  }

  end(turn: Turn | undefined): void {
    this.#held = this.#held.filter(t => t !== turn)
  }
}
