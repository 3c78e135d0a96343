/** Account proofs of a ledger with one account and no pools. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { decode, field, list, number, octets } from '../src/cbor.js'
import { head } from '../src/keys/cbor-head.js'
import type { Row } from '../src/keys/proof.js'

type Value = number | string | Uint8Array | Value[] | { [field: number]: Value } | { encoded: Uint8Array }

function cbor(v: Value): Uint8Array {
  if (typeof v === 'number') return head(0, v)
  if (v instanceof Uint8Array) return concatBytes(head(2 << 5, v.length), v)
  if (typeof v === 'string') return concatBytes(head(3 << 5, v.length), utf8ToBytes(v))
  if (Array.isArray(v)) return concatBytes(head(4 << 5, v.length), ...v.map(cbor))
  if ('encoded' in v) return v.encoded
  const fields = Object.entries(v)
  return concatBytes(head(5 << 5, fields.length), ...fields.flatMap(([n, x]) => [cbor(Number(n)), cbor(x)]))
}

const hash = (domain: string, ...bytes: number[]) => sha256(Uint8Array.of(...utf8ToBytes(domain), ...bytes))
const secrets = (members: number) => Array.from({ length: members }, (_, i) => hash('member', i))
const faultsOf = (members: number) => Math.floor((members - 1) / 3)
const epochOf = (number: number, members: number) => ({
  1: number,
  2: secrets(members).map(secret => ({ 1: ed25519.getPublicKey(secret) })),
  3: faultsOf(members),
})
const startOf = (members: number) => ({ 2: 'coffer-test', 3: 'Coffer', 5: epochOf(1, members) })
const start = startOf(1)
export const genesis = bytesToHex(cbor(start))
export const genesisHash = bytesToHex(sha256(cbor(start)))

function identified(of: Value) {
  const bytes = cbor(of)
  const digest = bytesToHex(sha256(bytes))
  return { hex: bytesToHex(bytes), identity: { cluster: `coffer-test/${digest.slice(0, 32)}`, genesis: digest } }
}

/** A genesis with these wallet chains, and the fields of a pin that identify it. */
export const genesisWith = (wallets: string[]) => identified({ ...start, 10: wallets })

/** The same for a genesis with this many members. */
export const genesisOf = (members: number) => identified(startOf(members))

/** Gives the members of an encoded genesis the keys with which `certify` signs. */
export function withTestMembers(encoded: Uint8Array): Uint8Array {
  const members = list(field(field(decode(encoded), 5), 2)).map(member => bytesToHex(octets(field(member, 1))))
  const keys = secrets(members.length).map(secret => bytesToHex(ed25519.getPublicKey(secret)))
  return hexToBytes(members.reduce((hex, member, i) => hex.replace(member, keys[i]!), bytesToHex(encoded)))
}

function varint(value: number | bigint): number[] {
  const n = BigInt(value)
  return n < 128n ? [Number(n)] : [Number(n % 128n) + 128, ...varint(n / 128n)]
}
const sized = (text: string) => [...varint(text.length), ...utf8ToBytes(text)]

interface Certifying extends Partial<Pick<Row, 'nonce' | 'results' | 'rootHeight'>> {
  /** The number of members in each epoch, beginning with the genesis. Default: one epoch with one member. */
  members?: number[]
  /** A result of `withTestMembers`, in place of `members`. */
  genesis?: Uint8Array
  /** Signs with a key that no member has. */
  forged?: boolean
}

export function certify(account: string, wallets: string[], options: Certifying = {}): string {
  const { nonce = 0n, results = [], rootHeight = 0, forged } = options
  const first = { encoded: options.genesis ?? cbor(startOf(options.members?.[0] ?? 1)) }
  const founding = field(decode(first.encoded), 5)
  const members = options.members ?? [list(field(founding, 2)).length]
  const certificate = (epoch: number, fields: Record<number, Value>) => {
    const approval = { 1: sha256(cbor(first)), 2: epoch === 1 ? Number(number(field(founding, 1))) : epoch, ...fields }
    const message = concatBytes(utf8ToBytes('coffer/approval/1'), cbor(approval))
    const sign = (secret: Uint8Array) => ({ 1: ed25519.getPublicKey(secret), 2: ed25519.sign(message, forged ? hash('forger') : secret) })
    return { 1: approval, 2: secrets(members[epoch - 1]!).map(sign) }
  }
  const epochs = members.slice(1).map((n, i) => epochOf(i + 2, n))
  const changes = epochs.map(({ 1: number, 2: list, 3: f }) => {
    const n = list.length
    const summary = cbor([number, list, n, f, Math.floor((n - f - 1) / 2), 0, Math.floor((n + f) / 2) + 1, 0])
    return certificate(number - 1, { 7: hash('coffer/members/1', ...summary) })
  })
  const row = Uint8Array.from([
    0, // no positions
    ...[1, 1, 1, 9, 0, ...sized('base'), 0x81, 1], // one deposit that is not final: pool, shares, chain and height
    ...varint(wallets.length),
    ...wallets.flatMap(sized),
    ...varint(nonce),
    ...varint(results.length),
    ...results.flatMap(r => [...varint(r.nonce), ...hexToBytes(r.id), ...sized(r.code), ...varint(r.logIndex), ...varint(r.outflow)]),
    ...[0, 0, 0, 1], // the times of the opening and the last activity, no open payouts, and credited
  ])
  const leaf = hash('', 0, 17, 0, ...hexToBytes(account), ...varint(row.length), ...row, 0)
  const accounts = hash('coffer/accounts/2', ...new Uint8Array(7), 1, ...leaf, 0)
  const last = certificate(members.length, { 5: rootHeight, 6: hash('coffer/root/2', ...accounts, ...sha256(cbor([]))) })
  return bytesToHex(cbor({ 1: first, 2: epochs, 3: changes, 4: last, 5: account, 6: row, 9: 1, 10: [] }))
}
