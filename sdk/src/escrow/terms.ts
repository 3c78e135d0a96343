/** The terms of an escrow loan, which its address commits to. The Go package ledger/escrow defines them. */

import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { CofferError } from '../codes.js'
import { head } from '../keys/cbor-head.js'
import { isBitcoin } from '../utxo.js'
import { scriptOf } from './bitcoin.js'
import { exitDelay, maxBlocks, minBlocks } from './figures.js'

export interface Terms {
  cluster: string
  /** The generation of the cluster's keys. */
  generation: number
  account: string
  /** The borrower's untweaked x-only key, in hex. */
  key: string
  /** The guardians' x-only keys in hex, in ascending order. */
  guardians: readonly string[]
  quorum: number
  openedHeight: number
  /** After this Bitcoin height, the borrower can spend the coins alone. */
  exitHeight: number
  /** The ID of the borrowed asset. */
  asset: string
  /** In base units, unlike other amounts in the SDK, because the address commits to this text. */
  amount: string
  /** The decimals of the borrowed asset. */
  decimals: number
  /** The CAIP-10 address that receives the surplus of a liquidation. It also names the Bitcoin network. */
  refundTo: string
  thresholdBps: number
  /** It includes the repaid amount, so 10800 is a bonus of 8%. */
  bonusBps: number
  /** The highest yearly interest that a liquidation can collect. */
  rateLimitBps: number
  /** The fee rate of a liquidation, in sat/kvB. */
  feeRate: number
}

/** A point whose private key nobody knows (BIP-341). As the internal key, it disables the key path. */
export const noKey = '50929b74c1a04954b78b4b6035e97a5e078a5a0f28ec96d547bfee9ace803ac0'
/** In sat/kvB. */
export const maxFeeRate = 10_000_000
const maxGuardians = 14
/** A larger lock time is a date. */
const maxHeight = 499_999_999

/** Whether a text is an x-only public key in lowercase hex. */
export function isKey(key: unknown): key is string {
  try {
    return typeof key === 'string' && /^[0-9a-f]{64}$/.test(key) && secp256k1.Point.fromHex(`02${key}`) !== undefined
  } catch {
    return false
  }
}

/** Returns an x-only or compressed public key in the form that terms use. Read the borrower's own input with `pastedKey`. */
export function xOnlyKey(typed: string): string {
  const key = typed
    .trim()
    .toLowerCase()
    .replace(/^0x/, '')
    .replace(/^0[23](?=.{64}$)/, '')
  // The input is not quoted, because it may be a private key.
  if (!isKey(key)) throw new CofferError('MALFORMED', 'this is not a Bitcoin public key: enter its 64 or 66 hex digits, not an address')
  return key
}

/** Reads the key that a borrower enters for a new escrow. It must be compressed, because half of all private keys pass as x-only keys. */
export function pastedKey(typed: string): string {
  if (/^(0x)?0[23][0-9a-f]{64}$/i.test(typed.trim())) return xOnlyKey(typed)
  throw new CofferError(
    'MALFORMED',
    /^(0x)?[0-9a-f]{64}$/i.test(typed.trim())
      ? '64 hex digits could be a private key, which you must never enter: if this is an x-only public key, put 02 before it'
      : 'this is not a Bitcoin public key: enter its 66 hex digits, and not an address or a private key',
  )
}

/** The CAIP-2 ID of the escrow's Bitcoin network. */
export const networkOf = (t: Terms): string => t.refundTo.split(':', 2).join(':')

const between = (n: unknown, least: number, most: number): boolean => Number.isSafeInteger(n) && Number(n) >= least && Number(n) <= most
const matches = (text: unknown, pattern: RegExp): boolean => typeof text === 'string' && pattern.test(text)

/** Returns a frozen copy of terms that came from a node or a file. It throws if no escrow can have them. */
export function validTerms(untrusted: unknown): Terms {
  const t = Object(untrusted) as Terms
  const need = (holds: boolean, what: string): void => {
    if (!holds) throw new CofferError('ESCROW_MISMATCH', `the terms of the escrow are invalid (${what}): do not send bitcoin to it`)
  }
  need(matches(t.cluster, /^[\w.-]{1,64}\/[0-9a-f]{32}$/) && between(t.generation, 1, 2 ** 32), 'cluster')
  need(matches(t.account, /^[0-9a-f]{32}$/), 'account')
  need(Array.isArray(t.guardians) && t.guardians.length <= maxGuardians, 'guardians')
  const guardians = Object.freeze([...t.guardians])
  const ascending = guardians.every((key, i) => isKey(key) && key > (guardians[i - 1] ?? ''))
  need(ascending, 'guardians')
  need(between(t.quorum, Math.floor(guardians.length / 2) + 1, guardians.length), 'quorum')
  need(isKey(t.key) && t.key !== noKey && !guardians.includes(t.key), "borrower's key")
  need(between(t.openedHeight, 0, maxHeight) && between(t.exitHeight, 0, maxHeight), 'heights')
  need(between(t.exitHeight - exitDelay - t.openedHeight, minBlocks, maxBlocks), 'duration')
  need(matches(t.asset, /^[\w.-]{1,64}$/) && matches(t.amount, /^[1-9]\d{0,38}$/), 'amount')
  need(between(t.decimals, 0, 255), 'decimals')
  need(between(t.thresholdBps, 1, 10_000) && between(t.bonusBps, 10_000, 20_000) && between(t.rateLimitBps, 0, 100_000), 'risk parameters')
  need(between(t.feeRate, 1, maxFeeRate), 'fee rate')
  need(matches(t.refundTo, /^bip122:[0-9a-f]{32}:\w+$/) && isBitcoin(t.refundTo), 'refund address')
  scriptOf(networkOf(t), t.refundTo)
  const { cluster, generation, account, key, quorum, openedHeight, exitHeight, asset, amount, decimals, refundTo } = t
  const { thresholdBps, bonusBps, rateLimitBps, feeRate } = t
  // The order of these fields is that of the hash.
  const parties = { cluster, generation, account, key, guardians, quorum }
  const loan = { openedHeight, exitHeight, asset, amount, decimals }
  return Object.freeze({ ...parties, ...loan, refundTo, thresholdBps, bonusBps, rateLimitBps, feeRate })
}

function cbor(value: unknown): Uint8Array {
  if (Array.isArray(value)) return concatBytes(head(4 << 5, value.length), ...value.map(cbor))
  if (typeof value === 'number') return head(0, value)
  const text = utf8ToBytes(String(value))
  return concatBytes(head(3 << 5, text.length), text)
}

/** The commitment to terms that `validTerms` returned. */
export const termsHash = (t: Terms): Uint8Array => sha256(concatBytes(utf8ToBytes('coffer/escrow/1'), cbor(Object.values(t))))
