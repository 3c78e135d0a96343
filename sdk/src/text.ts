import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { toDecimal, toUnits } from './amount.js'
import { CofferError } from './codes.js'
import { type Action, type Fields, type Kind, lines, linesOf, optional } from './lines.js'

export type { Action, Fields }

/** The format of a pool's amounts, and the chain of its payouts. */
export interface PoolSpelling {
  symbol: string
  decimals: number
  /** CAIP-2 */
  chain: string
}

/** The parameters of the message format, which come from the genesis. */
export interface Grammar {
  brand: string
  pools: Record<string, PoolSpelling>
}

/** The fields with which every message ends. */
export interface Tail {
  account: string
  /** CAIP-10 */
  signer: string
  /** As in `pin.cluster`. */
  cluster: string
  nonce: bigint
  expires: Date
}

/** A parsed request. Take custody has a `pool` like every other payout, although its message names none. */
export type Command = { [A in Action]: { action: A } & Fields[A] & (A extends 'Take custody' ? { pool: 'btc' } : unknown) & Tail }[Action]

const asks = ' asks you to authorise this request\n\nAction: '

/** Returns the message that a wallet shows and signs. */
export function render(g: Grammar, command: Command): string {
  const values = command as unknown as Record<string, string | number | boolean | undefined>
  if (values.overpaymentTo !== undefined && !values.autoReturn) throw new CofferError('MALFORMED', 'overpaymentTo requires autoReturn')
  const own = linesOf(command.action, Boolean(values.autoReturn))
  const out = own.map(([key, field, kind, of]) => `${key}: ${written(g, values, field, kind, of)}`)
  const { account, signer, cluster, nonce, expires } = command
  out.push(
    `Account: ${account}`,
    `Signer: ${signer}`,
    `Cluster: ${cluster}`,
    `Nonce: ${nonce}`,
    `Expires: ${expires.toISOString().slice(0, 19)}Z`,
  )
  return [g.brand + asks + command.action, ...out].join('\n')
}

function written(g: Grammar, values: Record<string, unknown>, field: string, kind: Kind, of?: string): string {
  const value = values[field]
  if (kind === 'yesno') return value ? 'yes' : 'no'
  if (optional.includes(field) && value === undefined) return 'none'
  if (kind === 'percent') return `${twoDecimals(value)}%`
  if (kind === 'factor') return value === undefined ? 'none' : twoDecimals(value)
  if (kind === 'time') return time(value, field)
  if (kind === 'units' && !(/^[1-9]\d{0,38}$/.test(String(value)) && BigInt(String(value)) < 2n ** 128n))
    throw new CofferError('MALFORMED', 'the base units must be a whole number above 0 and below 2^128')
  // The value is not quoted, because it may be a private key.
  if (field === 'key' && !/^[0-9a-f]{64}$/.test(String(value)))
    throw new CofferError('MALFORMED', "the escrow's key must be an x-only public key in lowercase hex, and never a private key")
  if (kind !== 'amount') return String(value)
  const id = of === 'btc' ? of : values[of!]
  const p = g.pools[String(id)]
  if (!p) throw new CofferError('UNKNOWN_POOL', `unknown pool ${JSON.stringify(id)}`)
  return `${value === 'max' ? 'max' : toDecimal(toUnits(String(value), p.decimals), p.decimals, true)} ${p.symbol}`
}

const twoDecimals = (value: unknown): string => toDecimal(toUnits(String(value), 2), 2, true)

function time(value: unknown, field: string): string {
  if (!(value instanceof Date) || Number.isNaN(value.getTime())) throw new CofferError('MALFORMED', `${field} is not a valid Date`)
  return `${value.toISOString().slice(0, 19)}Z`
}

/** Parses exactly the messages that `render` writes. It does not validate the addresses in them. */
export function parse(g: Grammar, text: string): Command {
  const refuse = (why: string): never => {
    throw new CofferError('MALFORMED', `the message is not a valid ${g.brand} request: ${why}`)
  }
  if (!text.startsWith(g.brand + asks)) refuse('it does not start with the expected header')
  const [action = '', ...rest] = text.slice(g.brand.length + asks.length).split('\n')
  if (!Object.hasOwn(lines, action)) refuse(`unknown action ${JSON.stringify(action.slice(0, 40))}`)
  const own = linesOf(action as Action, rest.includes('Auto-return: yes'))
  const found: Record<string, unknown> = { action, ...(action === 'Take custody' && { pool: 'btc' }) }
  const read = (i: number, key: string): string => {
    const line = rest[i] ?? ''
    if (!line.startsWith(`${key}: `)) refuse(`line ${i + 1} must be the field ${key}`)
    return line.slice(key.length + 2)
  }
  own.forEach(([key, field, kind], i) => {
    const value = read(i, key)
    if (kind === 'amount') found[field] = value.replace(/ [A-Z0-9]+$/, '').replace(/\.?0*$/, zeros => (value.includes('.') ? '' : zeros))
    else if (kind === 'yesno') found[field] = value === 'yes'
    else if (kind === 'number') found[field] = Number(value)
    else if (kind === 'percent') found[field] = value.replace(/%$/, '')
    else if (kind === 'time') found[field] = new Date(value)
    else if ((!optional.includes(field) && kind !== 'factor') || value !== 'none') found[field] = value
  })
  const n = own.length
  found.account = read(n, 'Account')
  found.signer = read(n + 1, 'Signer')
  found.cluster = read(n + 2, 'Cluster')
  const nonce = read(n + 3, 'Nonce')
  const expires = new Date(read(n + 4, 'Expires'))
  if (!/^\d{1,19}$/.test(nonce) || Number.isNaN(expires.getTime())) refuse('the Nonce or Expires field is invalid')
  const command = { ...found, nonce: BigInt(nonce), expires } as Command
  if (render(g, command) !== text) refuse('it is not in canonical form')
  return command
}

/** Returns a request's ID, which is the SHA-256 of its message. */
export function textId(text: string): string {
  return bytesToHex(sha256(utf8ToBytes(text)))
}

/** The account that a wallet opens in a cluster. */
export function accountId(cluster: string, signer: string): string {
  return textId(`coffer/account\0${cluster}\0${signer}`).slice(0, 32)
}

/** The account of the loan that a wallet opens with this nonce. */
export function loanId(cluster: string, signer: string, nonce: bigint): string {
  return textId(`coffer/loan\0${cluster}\0${signer}\0${nonce}`).slice(0, 32)
}

/** The account of the escrow loan that a wallet opens with this nonce. */
export function escrowId(cluster: string, signer: string, nonce: bigint): string {
  return textId(`coffer/escrow-loan\0${cluster}\0${signer}\0${nonce}`).slice(0, 32)
}
