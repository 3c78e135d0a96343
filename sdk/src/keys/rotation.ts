/** Follows key rotations: the pin advances only to keys that the genesis members have signed, or that the user names. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import type { components } from '../api.js'
import { decode, field, list, number, octets } from '../cbor.js'
import { type Coffer, CofferError, type Pin, read } from '../index.js'

type Notice = components['schemas']['KeyNotice']

/** Bounds the signatures that a node can make a client verify. A cluster has far fewer key generations. */
const maxNotices = 64

/** The generation of the keys from which a pin derives addresses. */
export const pinnedGeneration = (pin: Pin): number => pin.rotated?.generation ?? 1

const isHex = (value: unknown, bytes: number): boolean =>
  typeof value === 'string' && value.length === 2 * bytes && /^[0-9a-f]*$/.test(value)

/** The node's notices that are well formed. Their signatures are not verified yet. */
async function notices(c: Coffer): Promise<Notice[]> {
  const { notices } = await read(c, '/v1/keys')
  if (!Array.isArray(notices) || notices.length > maxNotices) throw new CofferError('NO_ANSWER', 'a node returned invalid key notices')
  return notices.filter(
    n =>
      Number.isSafeInteger(n?.generation) && n.generation > 0 && isHex(n.ecdsa, 33) && isHex(n.ed25519, 32) && Array.isArray(n.signatures),
  )
}

/** What members sign for a notice. The cluster is always the pinned one. */
function message(pin: Pin, n: Notice): Uint8Array {
  const generation = n.generation.toString(16).padStart(16, '0')
  return concatBytes(utf8ToBytes('coffer/key-notice/1'), hexToBytes(pin.genesis + generation + n.ecdsa + n.ed25519))
}

interface Founders {
  members: Uint8Array[]
  /** Requires more than m members, or all of them, because a thief with m backups also has m identity keys. */
  needed: number
}

async function founders(c: Coffer): Promise<Founders> {
  const bytes = hexToBytes((await read(c, '/v1/genesis')).genesis)
  if (bytesToHex(sha256(bytes)) !== c.pin.genesis)
    throw new CofferError('PIN_MISMATCH', 'a node returned a genesis that differs from the pinned one: do not use it')
  const epoch = field(decode(bytes), 5)
  const members = list(field(epoch, 2)).map(member => octets(field(member, 1)))
  return { members, needed: Math.max(1, Math.min(Number(number(field(epoch, 4))) + 1, members.length)) }
}

function isConfirmed(pin: Pin, n: Notice, { members, needed }: Founders): boolean {
  const signers = members.filter(member => {
    const id = bytesToHex(member)
    const signature = n.signatures.find(s => s?.member === id)?.signature ?? ''
    return isHex(signature, 64) && ed25519.verify(hexToBytes(signature), message(pin, n), member, { zip215: false })
  })
  return signers.length >= needed
}

function advance(c: Coffer, { generation, ecdsa, ed25519 }: Notice): void {
  const keys = Object.entries({ ecdsa, ed25519 }).map(([scheme, masterPub]) => ({ key: `${scheme}-${generation}`, scheme, masterPub }))
  c.pin.rotated = { generation, keys }
  c.link.onNewKeys?.(c.pin)
}

/** Advances `c.pin` to the newest keys that enough genesis members have signed. Throws `KEYS_UNCONFIRMED` if a node has newer ones. */
export async function followKeys(c: Coffer): Promise<void> {
  const isNewer = (n: Notice): boolean => n.generation > pinnedGeneration(c.pin)
  const [named, signers] = await Promise.all([notices(c), founders(c)])
  for (const n of named.reverse()) {
    if (isNewer(n) && isConfirmed(c.pin, n, signers)) advance(c, n)
  }
  if (named.some(isNewer)) throw new CofferError('KEYS_UNCONFIRMED')
}

/**
 * Advances `c.pin` to the keys with a fingerprint, whoever has signed them. The user must take the fingerprint from the cluster's
 * operators and guardians, never from a node. A pin never returns to older keys.
 */
export async function repin(c: Coffer, fingerprint: string): Promise<void> {
  const wanted = fingerprint.toLowerCase().replace(/^\s*0x|\s/g, '')
  if (!isHex(wanted, 32)) throw new CofferError('MALFORMED', 'a key fingerprint has 64 hex digits')
  const n = (await notices(c)).find(n => bytesToHex(sha256(message(c.pin, n))) === wanted)
  if (!n)
    throw new CofferError('KEYS_UNCONFIRMED', 'the node has no keys with this fingerprint: check the fingerprint, or try another node')
  if (n.generation < Math.max(pinnedGeneration(c.pin), 2))
    throw new CofferError('MALFORMED', `the fingerprint belongs to key generation ${n.generation}, which is not newer than the pinned one`)
  advance(c, n)
}

/** The secp256k1 master key of a generation, in hex. It is a pinned key, or an older one that enough genesis members have signed. */
export async function masterKeyOf(c: Coffer, generation: number): Promise<string> {
  if (generation > pinnedGeneration(c.pin)) await followKeys(c)
  const pinned = [...c.pin.keys, ...(c.pin.rotated?.keys ?? [])].find(({ key }) => key === `ecdsa-${generation}`)
  if (pinned) return pinned.masterPub
  const [named, signers] = await Promise.all([notices(c), founders(c)])
  const notice = named.find(n => n.generation === generation && isConfirmed(c.pin, n, signers))
  if (!notice) throw new CofferError('KEYS_UNCONFIRMED', `too few founding members have signed the keys of generation ${generation}`)
  return notice.ecdsa
}
