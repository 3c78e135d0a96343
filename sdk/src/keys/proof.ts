import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { toDecimal } from '../amount.js'
import { type Cbor, decode, field, list, number, octets, raw, text } from '../cbor.js'
import { CofferError } from '../codes.js'
import { head } from './cbor-head.js'

/** What a proof shows. */
export interface Proven {
  account: string
  /** The log index of the certified head. `rootHeight` is that of the state that it proves. */
  height: number
  rootHeight: number
  epoch: number
  signers: number
  /** The number of accounts in the ledger. */
  accounts: number
  pools: { pool: string; supplied: string; suspended: string; total: string }[]
}

/**
 * Verifies the chain from the genesis hash to the account: each epoch's members, the certificate, the leaf, the path
 * and the sums. It does not prove that no other account is hidden, or that the coins are in custody.
 */
export function verifyProof(genesis: string, hex: string): Proven {
  return verifyHex(genesis, hex).proven
}

/** An account's record in a certified state. */
export interface Row {
  wallets: string[]
  /** The next nonce. */
  nonce: bigint
  /** The results of the latest requests. `id` is the SHA-256 of the message, in hex. */
  results: { nonce: bigint; id: string; code: string; logIndex: number; outflow: number }[]
  /** When the account was opened, in Unix milliseconds of ledger time. */
  opened: number
  /** Whether it ever had funds, so that it is never pruned. */
  credited: boolean
  /** The log index of the state. */
  rootHeight: number
  /** The epoch whose members certified the state, and the number of dishonest members that it tolerates. */
  epoch: number
  f: number
}

/** Verifies the proof of an account, and returns its record. A proof has no date, so a node can replay an old one. */
export function provenRow(genesis: string, account: string, hex: string): Row {
  const { proven, row } = verifyHex(genesis, hex)
  return proven.account === account ? row : refuse('it is for a different account')
}

function verifyHex(genesis: string, hex: string): { proven: Proven; row: Row } {
  try {
    return verify(genesis, decode(hexToBytes(hex)))
  } catch (e) {
    if (e instanceof CofferError) throw e
    throw new CofferError('PROOF_INVALID', `the proof is invalid: ${e instanceof Error ? e.message : e}`, { cause: e })
  }
}

const refuse = (why: string): never => {
  throw new CofferError('PROOF_INVALID', `the proof is invalid: ${why}`)
}

function verify(genesis: string, p: Cbor): { proven: Proven; row: Row } {
  const start = field(p, 1)
  if (bytesToHex(sha256(raw(start))) !== genesis) refuse('it starts from a different genesis')
  let epoch = field(start, 5)
  const [epochs, flips, certificate] = [list(field(p, 2)), list(field(p, 3)), field(p, 4)]
  if (epochs.length !== flips.length) refuse('an epoch has no certificate')
  epochs.forEach((next, i) => {
    const a = certified(genesis, flips[i], epoch)
    const follows = number(field(next, 1)) > number(field(epoch, 1)) // An aborted epoch uses its number up.
    if (!follows || !same(octets(field(a, 7)), membersHash(next))) refuse('an epoch has members that the previous epoch did not certify')
    epoch = next
  })
  const a = certified(genesis, certificate, epoch)

  const account = text(field(p, 5))
  const packed = octets(field(p, 6))
  const { positions, ...record } = readRow(packed)
  const mine = leaf(account, packed, positions, owed(field(p, 7)))
  const path = list(field(p, 8))
  if (path.length > 48) refuse('its Merkle path is too long')
  const top = path.reduce<Sum>((node, step) => {
    const beside = { hash: octets(field(field(step, 2), 1)), owed: owed(field(field(step, 2), 2)) }
    return field(step, 1) === true ? pair(beside, node) : pair(node, beside)
  }, mine)
  const [accounts, totals, rest] = [number(field(p, 9)), field(p, 10), octets(field(p, 11))]
  const all = sha256(concatBytes(utf8ToBytes('coffer/accounts/2'), uint64(accounts), encoded(top)))
  const root = sha256(concatBytes(utf8ToBytes('coffer/root/2'), all, sha256(raw(totals)), rest))
  if (!same(root, octets(field(a, 6)))) refuse('its leaf, path and sums do not match the certified root')

  const proven: Proven = {
    account,
    height: Number(number(field(a, 3))),
    rootHeight: Number(number(field(a, 5))),
    epoch: Number(number(field(a, 2))),
    signers: list(field(certificate, 2)).length,
    accounts: Number(accounts),
    pools: list(totals).map(t => {
      const pool = text(field(t, 1))
      const [shares, treasury, index, suspended] = [3, 4, 5, 6].map(n => big(octets(field(t, n)))) as [bigint, bigint, bigint, bigint]
      const [sum, own] = [top, mine].map(node => node.owed.find(o => o.pool === pool) ?? nothing) as [Owed, Owed]
      if (sum.shares !== shares || sum.suspended !== suspended)
        refuse(`the account balances in pool ${pool} do not add up to the pool's total`)
      const coins = (n: bigint): string => toDecimal(n, Number(number(field(t, 2))))
      const worth = (n: bigint): bigint => (n * index) / 10n ** 27n
      return {
        pool,
        supplied: coins(worth(own.shares)),
        suspended: coins(own.suspended),
        total: coins(worth(shares + treasury) + suspended),
      }
    }),
  }
  return { proven, row: { ...record, rootHeight: proven.rootHeight, epoch: proven.epoch, f: Number(number(field(epoch, 3))) } }
}

/** Returns a certificate's approval, and throws unless a quorum of the epoch's members signed it. */
function certified(genesis: string, certificate: Cbor | undefined, epoch: Cbor | undefined): Cbor | undefined {
  const approval = field(certificate, 1)
  const signatures = list(field(certificate, 2))
  const members = list(field(epoch, 2)).map(m => bytesToHex(octets(field(m, 1))))
  const quorum = Math.floor((members.length + Number(number(field(epoch, 3)))) / 2) + 1
  if (bytesToHex(octets(field(approval, 1))) !== genesis) refuse('a certificate belongs to a different cluster')
  if (number(field(approval, 2)) !== number(field(epoch, 1))) refuse('a certificate belongs to a different epoch')
  const signers = new Set(signatures.map(s => bytesToHex(octets(field(s, 1)))))
  if (signers.size !== signatures.length || signers.size < quorum) refuse('a certificate has duplicate signatures or too few of them')
  const message = concatBytes(utf8ToBytes('coffer/approval/1'), raw(approval))
  for (const s of signatures) {
    const member = octets(field(s, 1))
    if (!members.includes(bytesToHex(member))) refuse('a certificate was signed by a non-member')
    if (!ed25519.verify(octets(field(s, 2)), message, member, { zip215: false })) refuse('a signature does not verify')
  }
  return approval
}

/** Returns the hash of [number, members, N, F, C, M, Q, FactQuorum]. */
function membersHash(epoch: Cbor): Uint8Array {
  const [n, f] = [BigInt(list(field(epoch, 2)).length), number(field(epoch, 3))]
  const rest = [n, f, (n - f - 1n) / 2n, number(field(epoch, 4)), (n + f) / 2n + 1n, number(field(epoch, 5))]
  const members = raw(field(epoch, 2))
  return sha256(
    concatBytes(utf8ToBytes('coffer/members/1'), head(4 << 5, 8), head(0, number(field(epoch, 1))), members, ...rest.map(x => head(0, x))),
  )
}

interface Owed {
  pool: string
  shares: bigint
  suspended: bigint
}
interface Sum {
  hash: Uint8Array
  owed: Owed[]
}
const nothing: Owed = { pool: '', shares: 0n, suspended: 0n }

function owed(v: Cbor | undefined): Owed[] {
  const out = list(v).map(o => ({ pool: text(field(o, 1)), shares: big(octets(field(o, 2))), suspended: big(octets(field(o, 3))) }))
  if (out.some((o, i) => i > 0 && out[i - 1]!.pool >= o.pool)) refuse('its sums are not sorted by pool')
  return out
}

/** Computes the leaf from the account's own row, which ties its sums to the account. */
function leaf(account: string, packed: Uint8Array, positions: Owed[], waiting: Owed[]): Sum {
  if (!/^[0-9a-f]{32}$/.test(account)) refuse('its account ID is malformed')
  const held = positions.filter(o => o.shares > 0n)
  const sums = add(held, waiting)
  const key = concatBytes(Uint8Array.of(0), hexToBytes(account))
  const row = concatBytes(Uint8Array.of(0, key.length), key, uvarint(packed.length), packed)
  return { hash: sha256(concatBytes(row, owedBytes(sums))), owed: sums }
}

/** The pools that rows encode as one byte, by position. The ledger's list is fixed. */
const names = ['btc', 'eth', 'icp', 'sol', 'usdc.eth', 'usdt.eth', 'usdc.sol']

/** Reads the start of a row: the positions, the deposits that are not final, the wallets, the nonce and the results. */
function readRow(row: Uint8Array): { positions: Owed[] } & Pick<Row, 'wallets' | 'nonce' | 'results' | 'opened' | 'credited'> {
  if (row.length === 0) return { positions: [], wallets: [], nonce: 0n, results: [], opened: 0, credited: false }
  let at = 0
  const varint = (): bigint => {
    let n = 0n
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const b = row[at++] ?? refuse('the account record is truncated')
      n += BigInt(b & 127) << shift
      if (b < 128) return n
    }
    return refuse('the account record contains a malformed number')
  }
  const next = (): number => Number(varint())
  const piece = (n = next()): Uint8Array => {
    at += n
    return at > row.length ? refuse('the account record is truncated') : row.subarray(at - n, at)
  }
  const string = (): string => new TextDecoder().decode(piece())
  const name = (): string => {
    const n = next()
    return n === 0 ? string() : (names[n - 1] ?? refuse('the account record refers to an unknown pool'))
  }
  const each = <T>(element: () => T, most = row.length): T[] => {
    const length = next()
    return length > most ? refuse('the account record contains a list that is too long') : Array.from({ length }, element)
  }
  const positions = each(() => {
    const [pool, shares] = [name(), big(piece())]
    piece() // debt
    return { pool, shares, suspended: 0n }
  }, 256)
  each(() => void [name(), piece(), name(), next()]) // pool, shares, chain and height
  const result = () => ({ nonce: varint(), id: bytesToHex(piece(32)), code: string(), logIndex: next(), outflow: next() })
  const record = { positions, wallets: each(string), nonce: varint(), results: each(result), opened: next() }
  next() // the time of the last activity
  next() // the number of open payouts
  return { ...record, credited: next() === 1 }
}

function pair(l: Sum, r: Sum): Sum {
  const zero = (h: Uint8Array): boolean => h.every(b => b === 0)
  if (zero(l.hash) && zero(r.hash)) return { hash: l.hash, owed: [] }
  return { hash: sha256(concatBytes(Uint8Array.of(1), encoded(l), encoded(r))), owed: add(l.owed, r.owed) }
}

function add(a: Owed[], b: Owed[]): Owed[] {
  const out = new Map(a.map(o => [o.pool, o]))
  for (const o of b) {
    const have = out.get(o.pool) ?? nothing
    const sum = { pool: o.pool, shares: have.shares + o.shares, suspended: have.suspended + o.suspended }
    if (sum.shares >> 128n || sum.suspended >> 128n) refuse('a sum is too large')
    out.set(o.pool, sum)
  }
  return [...out.values()].sort((x, y) => (x.pool < y.pool ? -1 : 1))
}

const encoded = (n: Sum): Uint8Array => concatBytes(n.hash, owedBytes(n.owed))

function owedBytes(all: Owed[]): Uint8Array {
  const sized = (b: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(b.length), b)
  return concatBytes(Uint8Array.of(all.length), ...all.flatMap(o => [utf8ToBytes(o.pool), small(o.shares), small(o.suspended)].map(sized)))
}

const big = (b: Uint8Array): bigint => (b.length > 0 ? BigInt(`0x${bytesToHex(b)}`) : 0n)
const same = (a: Uint8Array, b: Uint8Array): boolean => bytesToHex(a) === bytesToHex(b)
const uint64 = (n: bigint): Uint8Array => hexToBytes(n.toString(16).padStart(16, '0'))

/** Encodes a number in the fewest big-endian bytes. */
function small(n: bigint): Uint8Array {
  const hex = n === 0n ? '' : n.toString(16)
  return hexToBytes(hex.padStart(hex.length + (hex.length % 2), '0'))
}

function uvarint(n: number): Uint8Array {
  const out: number[] = []
  for (let rest = n; ; rest = Math.floor(rest / 128)) {
    if (rest < 128) return Uint8Array.of(...out, rest)
    out.push((rest % 128) + 128)
  }
}
