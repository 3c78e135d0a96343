/** Account proofs of a ledger with one member, one account and no pools. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { head } from '../src/keys/cbor-head.js'

type Value = number | string | Uint8Array | Value[] | { [field: number]: Value }

function cbor(v: Value): Uint8Array {
  if (typeof v === 'number') return head(0, v)
  if (v instanceof Uint8Array) return concatBytes(head(2 << 5, v.length), v)
  if (typeof v === 'string') return concatBytes(head(3 << 5, v.length), utf8ToBytes(v))
  if (Array.isArray(v)) return concatBytes(head(4 << 5, v.length), ...v.map(cbor))
  const fields = Object.entries(v)
  return concatBytes(head(5 << 5, fields.length), ...fields.flatMap(([n, x]) => [cbor(Number(n)), cbor(x)]))
}

const hash = (domain: string, ...bytes: number[]) => sha256(Uint8Array.of(...utf8ToBytes(domain), ...bytes))
const memberSecret = hash('member')
const member = ed25519.getPublicKey(memberSecret)
const start = { 2: 'coffer-test', 3: 'Coffer', 5: { 1: 1, 2: [{ 1: member }] } }
export const genesis = bytesToHex(cbor(start))
export const genesisHash = bytesToHex(sha256(cbor(start)))

/** A genesis with these wallet chains, and the fields of a pin that identify it. */
export function genesisWith(wallets: string[]) {
  const bytes = cbor({ ...start, 10: wallets })
  const digest = bytesToHex(sha256(bytes))
  return { hex: bytesToHex(bytes), identity: { cluster: `coffer-test/${digest.slice(0, 32)}`, genesis: digest } }
}

/** The account's row must be shorter than 128 bytes. */
export function certify(account: string, wallets: string[], secret = memberSecret): string {
  const unfinal = [1, 1, 1, 9, 0, 4, ...utf8ToBytes('base'), 0x81, 1] // one deposit: pool, shares, chain and height
  const row = Uint8Array.of(0, ...unfinal, wallets.length, ...wallets.flatMap(w => [w.length, ...utf8ToBytes(w)]))
  const leaf = hash('', 0, 17, 0, ...hexToBytes(account), row.length, ...row, 0)
  const accounts = hash('coffer/accounts/2', ...new Uint8Array(7), 1, ...leaf, 0)
  const approval = { 1: hexToBytes(genesisHash), 2: 1, 6: hash('coffer/root/2', ...accounts, ...sha256(cbor([]))) }
  const signature = ed25519.sign(concatBytes(utf8ToBytes('coffer/approval/1'), cbor(approval)), secret)
  return bytesToHex(cbor({ 1: start, 4: { 1: approval, 2: [{ 1: member, 2: signature }] }, 5: account, 6: row, 9: 1, 10: [] }))
}
