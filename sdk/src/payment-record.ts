/** The record of the signed messages that may still be executed, and of idempotency keys. */
import { CofferError } from './codes.js'
import { textId } from './text.js'

/** Keeps the record of payments across restarts. It holds messages, but no signatures. */
export interface PaymentStore {
  /**
   * Calls `change` with the stored text, which is empty at first, and durably stores the result. If several processes use the
   * store, it must exclude the others meanwhile.
   */
  update(change: (stored: string) => string): void | Promise<void>
}

/** What the caller has asked for beyond the text of a message. */
export interface Intent {
  key?: string | undefined
  /** The amount as it was given, if the message has another: 'max', or the amount to which the fee was added. */
  amount?: string | undefined
  /** It was meant to follow another message of this client, which therefore does not repeat it. */
  follows?: boolean | undefined
}

export type Outcome = NonNullable<CofferError['result']>

interface Stored extends Intent {
  text: string
  /** The caller knows of its execution. It then concerns only a repetition of this payment. */
  reported?: boolean
  /** Older messages with this nonce were dropped because of `maxAttempts`. */
  crowded?: boolean
  /** The certified execution, or 'unknown' if the result had left the account's row. */
  outcome?: Outcome | 'unknown' | undefined
}

/** One signed message. */
export interface Attempt extends Stored {
  id: string
  action: string
  account: string
  nonce: bigint
  /** In Unix milliseconds. */
  expires: number
  /** The cluster, and the account or else the signer whose nonces the message uses. */
  series: string
  /** The lines that are not renewed for each attempt. */
  terms: string
}

/** Bounds the records that hold no nonce any more, which are mostly those of idempotency keys. */
const maxFinished = 4096
/** Bounds the prepared messages that are recognized by their text alone. */
const maxPrepared = 4096
/** Bounds the messages that are recorded for one nonce. */
const maxAttempts = 64

/** Whether an action opens a loan with an account of its own. */
export const opensLoan = (action: string): boolean => action === 'Open loan' || action === 'Open escrow'

export function attemptOf(stored: Stored): Attempt {
  const { text, amount } = stored
  const line = (name: string): string => new RegExp(`\n${name}: (.*)`).exec(text)?.[1] ?? ''
  const [action, account] = [line('Action'), line('Account')]
  const terms = text.replace(/\n(Account|Nonce|Expires|Max fee|Min price|Offer expires): .*/g, '')
  return {
    ...stored,
    id: textId(text),
    action,
    account,
    nonce: BigInt(/^\d+$/.exec(line('Nonce'))?.[0] ?? 0), // A node rejects a malformed text.
    expires: Date.parse(line('Expires')),
    series: `${line('Cluster')} ${opensLoan(action) ? `${action} ${line('Signer')}` : account}`,
    terms: amount ? terms.replace(/\nAmount: .*/, () => `\nAsked: ${amount}`) : terms,
  }
}

/** Whether a message is recorded. Repeating the others is harmless. */
export const isTracked = (a: Attempt): boolean => a.account !== '' && a.action !== 'Cancel' && a.action !== 'Open account'

/**
 * Whether only a certified row can release the message's nonce. A node's word is enough for other requests, because a
 * liquidation, a repayment or the removal of a stolen key must not wait.
 */
export const isPayment = (a: Attempt): boolean =>
  Boolean(a.key) || opensLoan(a.action) || ['Borrow', 'Withdraw', 'Return token', 'Take custody'].includes(a.action)

/** Whether two messages are attempts at the same payment. */
export const repeats = (a: Attempt, b: Attempt): boolean =>
  a.series === b.series && (a.key || b.key ? a.key === b.key : a.terms === b.terms)

/** Whether at most one of two messages can be executed. */
export const competes = (a: Attempt, b: Attempt): boolean => a.series === b.series && a.nonce === b.nonce

/**
 * Notes that the caller who asked for `next` knows that `done` was executed. A key stays on record. So does a payment with other
 * terms than `next`, because its own caller may still repeat it.
 */
export function reported(list: Attempt[], done: Attempt, next: Attempt): Attempt[] {
  return list
    .map(a => (competes(a, done) && (repeats(a, done) || (a.outcome && done.outcome)) ? { ...a, reported: true } : a))
    .filter(a => !(a.reported && !a.key && competes(a, done) && repeats(a, next)))
}

function parse(stored: string): Attempt[] {
  try {
    return stored ? (JSON.parse(stored) as Stored[]).map(attemptOf) : []
  } catch (cause) {
    throw new CofferError('MALFORMED', "the record of payments is damaged: check the account's payouts before you remove it", { cause })
  }
}

const storedFields: (keyof Stored)[] = ['text', 'key', 'amount', 'follows', 'reported', 'crowded', 'outcome']

export class Payments {
  /** The IDs of the messages whose first submission has not ended yet. */
  readonly posting = new Set<string>()
  /** The highest nonce in a verified row of each account. */
  readonly certified = new Map<string, bigint>()
  /** The intents of the messages that this client has given their nonces, by ID and oldest first. */
  readonly prepared = new Map<string, Intent>()
  #list: Attempt[] = []
  #store: PaymentStore | undefined
  #busy: Promise<unknown> = Promise.resolve()

  constructor(store?: PaymentStore) {
    this.#store = store
  }

  /** Changes the record as one step, and returns it. */
  update(change: (list: Attempt[]) => Attempt[] = list => list): Promise<Attempt[]> {
    const run = async (): Promise<Attempt[]> => {
      if (!this.#store) this.#list = change(this.#list)
      await this.#store?.update(stored => {
        this.#list = change(parse(stored))
        const kept = this.#list.map(a => Object.fromEntries(Object.entries(a).filter(([name]) => storedFields.includes(name as 'text'))))
        return kept.length > 0 ? JSON.stringify(kept) : ''
      })
      return this.#list
    }
    const result = this.#busy.then(run, run)
    this.#busy = result
    return result
  }

  notePrepared(id: string, intent: Intent): void {
    this.prepared.set(id, intent)
    if (this.prepared.size > maxPrepared) this.prepared.delete(this.prepared.keys().next().value!)
  }

  /**
   * Records a message, and calls `send`. Only success ends a payment's claim on its nonce. A message that is not the client's own
   * is only relayed: anybody could have written it, with a nonce that would block the account.
   */
  async sending<T>(next: Attempt, isOwn: boolean, send: () => Promise<T>): Promise<T> {
    if (!isTracked(next)) return send()
    let conflict = false
    let concurrent = false // A message that was open before is no concurrent payment.
    try {
      await this.update(list => {
        const same = list.find(a => a.id === next.id)
        conflict = Boolean(next.key) && ((same && same.key !== next.key) || list.some(a => repeats(a, next) && !competes(a, next)))
        if (same || conflict || !isOwn) return list
        concurrent = true
        this.posting.add(next.id)
        return this.#add(list, next)
      })
      if (conflict)
        throw new CofferError('BAD_NONCE', 'this request was not submitted, because another one has its idempotency key: prepare it again')
      const result = await send()
      await this.update(list => {
        const own = list.find(a => a.id === next.id)
        return own ? reported(list, own, own) : list
      }).catch(() => undefined) // The record then stays open, which is safe.
      return result
    } finally {
      if (concurrent) this.posting.delete(next.id)
    }
  }

  /** Appends a record, and drops those that have become useless or exceed the limits. */
  #add(list: Attempt[], next: Attempt): Attempt[] {
    const passed = list.filter(a => a.series === next.series && a.nonce < next.nonce && !isPayment(a) && !this.posting.has(a.id))
    const attempts = list.filter(a => !a.reported && competes(a, next) && a.key === next.key)
    const crowded = attempts.length >= maxAttempts || attempts.some(a => a.crowded)
    const dropped = new Set([...passed, ...attempts.slice(0, 1 - maxAttempts), ...list.filter(a => a.reported).slice(0, 1 - maxFinished)])
    return [...list.filter(a => !dropped.has(a)), { ...next, ...(crowded && { crowded }) }]
  }
}
