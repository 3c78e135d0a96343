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
  /** Whether its submission has failed, but may be repeated. Later requests still wait for it, but new ones may take its nonce. */
  failed?: boolean
  /** When the message expires, by the local clock. */
  until: number
  /** If it aborts before the message is submitted, the nonce is released. */
  signal?: AbortSignal
}

/** Assigns nonces. An account's requests are executed in the order of their nonces, without gaps. */
export class Turns {
  #held: Turn[] = []
  /** The nonce that follows each account's last executed request. Each success stores a new object. */
  readonly following = new Map<string, { nonce: bigint }>()
  #lines = new Map<string, Promise<unknown>>()

  /** Runs the functions for each signer one at a time, in the order of the calls. An abort ends the wait for the earlier ones. */
  inLine<T>(signer: string, run: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      const stop = (): void => reject(signal?.reason)
      const start = async (): Promise<T> => {
        signal?.removeEventListener('abort', stop)
        signal?.throwIfAborted()
        return run()
      }
      signal?.addEventListener('abort', stop, { once: true })
      this.#lines.set(signer, (this.#lines.get(signer) ?? Promise.resolve()).then(start).then(resolve, reject))
    })
  }

  #live(): Turn[] {
    this.#held = this.#held.filter(t => t.until > Date.now() && (t.sent || !t.signal?.aborted))
    return this.#held
  }

  /** Reserves the account's first free nonce at or after `from`. `due` is the nonce that the ledger expects next. */
  take(account: string, due: bigint, from: bigint, hold: Pick<Turn, 'until' | 'signal'>): Turn {
    const taken = new Set(this.#live().flatMap(t => (t.account === account && !t.failed ? [t.nonce] : [])))
    let nonce = from
    while (taken.has(nonce)) nonce++
    const turn = { ...hold, account, nonce, behind: nonce > due, text: '', sent: false }
    this.#held.push(turn)
    return turn
  }

  /** Reserves the nonce of an earlier attempt, whoever else has it. */
  share({ account, nonce }: Pick<Turn, 'account' | 'nonce'>, hold: Pick<Turn, 'until' | 'signal'>): Turn {
    const turn = { ...hold, account, nonce, behind: false, text: '', sent: false }
    this.#held.push(turn)
    return turn
  }

  /** Whether a message with this nonce is prepared, or on its way. */
  isTaken({ account, nonce }: Pick<Turn, 'account' | 'nonce'>): boolean {
    return this.#live().some(t => t.account === account && t.nonce === nonce && !t.failed)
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

  /** Ends all turns with a nonce that a request has used. */
  used({ account, nonce }: Pick<Turn, 'account' | 'nonce'>): void {
    this.#held = this.#held.filter(t => t.account !== account || t.nonce !== nonce)
    this.following.set(account, { nonce: nonce + 1n })
  }

  end(turn: Turn | undefined): void {
    this.#held = this.#held.filter(t => t !== turn)
  }
}
