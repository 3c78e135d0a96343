import type { components } from './api.js'
import words from './codes.json' with { type: 'json' }

type Problem = components['schemas']['Problem']

/** The SDK's own error codes, in addition to those of nodes. */
const own = {
  NO_ANSWER: 'no node responded: you can safely retry the same call',
  INVALID_ANSWER: 'a node returned an invalid response: do not rely on it, and use another node',
  NO_KEYS: "the members are still generating the cluster's keys: try again in a few minutes",
  PIN_MISMATCH: 'a node does not belong to the pinned cluster: do not use it',
  ADDRESS_MISMATCH: 'a node reported a deposit address that does not match the pinned keys: do not use this node or the address',
  KEYS_UNCONFIRMED: 'too few founding members have signed the new keys: try again in a minute, or enter their published fingerprint',
  NODES_DISAGREE: 'the nodes give different answers: try again in a moment',
  FAR_NONCE:
    "an earlier signed request has a nonce far above the one that the node reports: use another operator's node. If that reports " +
    'the same, wait until the request has expired, check that it was not paid, and remove it from the record of payments',
  UNCERTIFIED: "no node proves yet what became of the account's earlier requests, so nothing was signed: try again in a moment",
  ALREADY_DONE: 'an earlier request was executed although its response was lost or wrong: check your account before you sign again',
  NOT_SIGNED: 'the wallet did not sign the message, so nothing was submitted',
  NOT_CONNECTED: 'the wallet did not connect',
  WRONG_NETWORK: 'the wallet is on a different network: switch its network and try again',
  NOT_SENT: 'the wallet did not send the transfer',
  SEND_UNKNOWN: "the wallet may have sent the transfer: check the wallet's activity before you send again",
  FEE_DOUBTFUL: 'the suggested fee is more than 5% of the amount: set maxFee to accept it',
  ESCROW_MISMATCH: 'the escrow is not the one that you agreed to: do not send bitcoin to it',
  CANNOT_SIGN_ESCROW: 'the wallet cannot sign for an escrow',
  LINK_UNPROVEN: "the wallet's link has no proof: try again in a minute, or use another node",
  PROOF_INVALID: 'the proof is invalid',
} as const

/** An error code of a node or of the SDK. */
export type Code = Problem['code'] | keyof typeof own

/** Whether a value has the form of a code. It may be one of a later release. */
export const isCode = (code: unknown): boolean => typeof code === 'string' && /^[A-Z_]{1,40}$/.test(code)

/** Returns an English explanation of a code. */
export function wordsOf(code: string): string {
  if (!isCode(code)) return 'the node returned an invalid error code'
  return (own as Record<string, string>)[code] ?? (words as Record<string, string>)[code] ?? `the node returned the error code ${code}`
}

/** The fields of an error besides its code and message. */
type Details = Partial<Omit<Problem, 'code'> & Pick<CofferError, 'node' | 'reason' | 'result' | 'cause'>>

/** The error for every rejection and failure. Programs should compare `code`, because `message` is for display. */
export class CofferError extends Error {
  override name = 'CofferError'
  readonly code: Code
  /** Whether the same call may be repeated with the same signed message. */
  readonly retryable: boolean
  /** The limit that was exceeded and the value that was found, as the node reports them. */
  readonly limit?: string
  readonly found?: string
  /** A description, in whole coins, of what would have been accepted. */
  readonly accepted?: string
  readonly pool?: string
  readonly requestId?: string
  /** The log index of the rejected request. It is absent if the request was not logged. */
  readonly logIndex?: number
  readonly node?: string
  /** The seconds that the node asks you to wait before retrying. */
  readonly retryAfter?: number
  /** Why a wallet's `connect` failed. Its `code` is less precise, because programs written for earlier releases compare it. */
  readonly reason?: 'DECLINED' | 'NO_ADDRESS' | 'WRONG_NETWORK' | 'WALLET_ERROR'
  /** With ALREADY_DONE, the result of the earlier request, if that had the same terms or the same idempotency key. */
  readonly result?: Pick<components['schemas']['Request'], 'id' | 'account' | 'nonce' | 'code' | 'logIndex' | 'outflow'>

  constructor(code: Code, message?: string, more: Details = {}) {
    super(message ?? wordsOf(code), more.cause === undefined ? undefined : { cause: more.cause })
    this.code = code
    this.retryable = more.retryable ?? (code === 'NO_ANSWER' || code === 'INVALID_ANSWER')
    for (const field of [
      'limit',
      'found',
      'accepted',
      'pool',
      'requestId',
      'logIndex',
      'node',
      'retryAfter',
      'reason',
      'result',
    ] as const) {
      const value = more[field]
      if (value !== undefined) Object.assign(this, { [field]: value })
    }
  }
}
