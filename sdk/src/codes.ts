import type { components } from './api.js'
import words from './codes.json' with { type: 'json' }

type Problem = components['schemas']['Problem']

/** What the SDK itself refuses with, beside the codes of nodes. */
const own = {
  NO_ANSWER: 'no node responded: you can safely retry the same call',
  NO_KEYS: "the members are still generating the cluster's keys: try again in a few minutes",
  PIN_MISMATCH: 'a node does not belong to the pinned cluster: do not use it',
  ADDRESS_MISMATCH: 'a node reported a deposit address that does not match the pinned keys: do not use this node or the address',
  KEYS_UNCONFIRMED: 'too few founding members have signed the new keys: try again in a minute, or enter their published fingerprint',
  NODES_DISAGREE: 'two nodes reported different results for the same request: check your account before you sign again',
  ALREADY_DONE: 'an earlier request from this signer was executed although its response was lost: check your account before you sign again',
  NOT_SIGNED: 'the wallet did not sign the message, so nothing was submitted',
  NOT_CONNECTED: 'the wallet did not connect',
  WRONG_NETWORK: 'the wallet is on a different network: switch its network and try again',
  NOT_SENT: 'the wallet did not send the transfer',
  SEND_UNKNOWN: "the wallet may have sent the transfer: check the wallet's activity before you send again",
  FEE_DOUBTFUL: 'the suggested fee is more than 5% of the amount: set maxFee to accept it',
  PROOF_INVALID: 'the proof is invalid',
} as const

/** Code of a refusal: those of nodes, and the SDK's own. */
export type Code = Problem['code'] | keyof typeof own

/** A sentence for a code, in English. */
export function wordsOf(code: string): string {
  return (own as Record<string, string>)[code] ?? (words as Record<string, string>)[code] ?? `the node returned the error code ${code}`
}

/** What an error has beside its code and message. */
type Details = Partial<Omit<Problem, 'code'>> & { node?: string; reason?: CofferError['reason']; cause?: unknown }

/** Every refusal and failure. Compare `code`; `message` is for people. */
export class CofferError extends Error {
  override name = 'CofferError'
  readonly code: Code
  /** The same call, with the same signed text, may be made again. */
  readonly retryable: boolean
  /** The bound that was hit, and what was found against it, as the node says them. */
  readonly limit?: string
  readonly found?: string
  /** What would have been taken, in words and whole coins. */
  readonly accepted?: string
  readonly pool?: string
  readonly requestId?: string
  /** Place in the log that applied the refused request; without it nothing was logged. */
  readonly logIndex?: number
  readonly node?: string
  /** Seconds that the node asks to be left alone. */
  readonly retryAfter?: number
  /** Why a wallet's `connect` failed. Its `code` is less precise, because programs written for earlier releases compare it. */
  readonly reason?: 'DECLINED' | 'NO_ADDRESS' | 'WRONG_NETWORK' | 'WALLET_ERROR'

  constructor(code: Code, message?: string, more: Details = {}) {
    super(message ?? wordsOf(code), more.cause === undefined ? undefined : { cause: more.cause })
    this.code = code
    this.retryable = more.retryable ?? code === 'NO_ANSWER'
    for (const field of ['limit', 'found', 'accepted', 'pool', 'requestId', 'logIndex', 'node', 'retryAfter', 'reason'] as const) {
      const value = more[field]
      if (value !== undefined) Object.assign(this, { [field]: value })
    }
  }
}
