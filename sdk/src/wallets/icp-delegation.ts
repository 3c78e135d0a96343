/** The scheme ic-delegation (docs/protocol/requests.md, section 3.2): a session key signs for an Internet Identity. */
import { p256 } from '@noble/curves/nist.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base64 } from '@scure/base'
import { principalOf, principalText } from '../address.js'
import { type Cbor, decode } from '../cbor.js'
import { CofferError } from '../codes.js'

/** A signed-in identity. It can be stored in IndexedDB, and its private key cannot be exported. */
export interface Session {
  key: CryptoKey
  /** The identity's key in DER, whose hash is its principal. */
  publicKey: Uint8Array
  delegations: { pubkey: Uint8Array; expiration: bigint; signature: Uint8Array }[]
}

/** The ledger's limits. */
const limits = { delegations: 4, bytes: 5000, depth: 128 }
const p256Header = '3059301306072a8648ce3d020106082a8648ce3d030107034200'
const canisterKey = /^30..300c060a2b0601040183b8430102/

export async function sessionKey(): Promise<{ key: CryptoKey; der: Uint8Array }> {
  const pair = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])
  return { key: pair.privateKey, der: new Uint8Array(await crypto.subtle.exportKey('spki', pair.publicKey)) }
}

export const principalOfSession = (session: Session): string => principalText(principalOf(session.publicKey))

/** When the session ends, in milliseconds. */
export const endOf = (session: Session): number => Math.min(...session.delegations.map(d => Number(d.expiration / 1_000_000n)))

/** The result of icrc34_delegation, which is checked before it is used. */
interface Delegated {
  publicKey: string
  signerDelegation: { delegation: { pubkey: string; expiration: string; targets?: unknown; permissions?: unknown }; signature: string }[]
}

/** Reads an identity provider's answer, and throws if its form is one that the ledger rejects. The ledger verifies its signatures. */
export function sessionOf(result: unknown, own: { key: CryptoKey; der: Uint8Array }): Session {
  const refuse = (why: string, cause?: unknown): never => {
    throw new CofferError('NOT_CONNECTED', `Internet Identity ${why}`, { cause })
  }
  try {
    const { publicKey, signerDelegation } = result as Delegated
    let issuer = bytesToHex(base64.decode(publicKey))
    if (!canisterKey.test(issuer)) refuse('returned an identity that no canister signs for')
    const delegations = signerDelegation.map(({ delegation, signature }, i) => {
      if (delegation.targets != null || delegation.permissions != null)
        refuse('granted only restricted access, which cannot sign requests: sign in again and allow actions')
      const [pubkey, bytes] = [base64.decode(delegation.pubkey), base64.decode(signature)]
      const signed = i === 0 ? canisterSignature(bytes) : issuer.startsWith(p256Header) ? lowS(bytes) : bytes
      issuer = bytesToHex(pubkey)
      return { pubkey, expiration: BigInt(delegation.expiration), signature: signed }
    })
    if (issuer !== bytesToHex(own.der)) refuse("did not delegate to this page's session key")
    if (delegations.length > limits.delegations || envelope(delegations, new Uint8Array(64)).length > limits.bytes)
      refuse('returned a delegation that is too long for Coffer')
    return { key: own.key, publicKey: base64.decode(publicKey), delegations }
  } catch (cause) {
    if (cause instanceof CofferError) throw cause
    return refuse('returned a malformed delegation', cause)
  }
}

export async function signInSession(session: Session, text: string): Promise<{ signature: string; publicKey: string }> {
  const message = new TextEncoder().encode(`\x0ecoffer-request${text}`)
  const signature = new Uint8Array(await crypto.subtle.sign({ name: 'ECDSA', hash: 'SHA-256' }, session.key, message))
  return { signature: base64.encode(envelope(session.delegations, lowS(signature))), publicKey: bytesToHex(session.publicKey) }
}

/** Browsers return either of the two valid s values, and the ledger accepts only the lower one. */
function lowS(bytes: Uint8Array): Uint8Array {
  const signature = p256.Signature.fromBytes(bytes)
  return signature.hasHighS() ? new p256.Signature(signature.r, p256.Point.Fn.neg(signature.s)).toBytes() : bytes
}

type Encodable = Cbor | Encodable[] | { [name: string]: Encodable }

const envelope = (delegations: Session['delegations'], signature: Uint8Array): Uint8Array => encode({ delegations, signature })

/** Rewrites a canister signature as deterministic CBOR. Only hashes of its trees are signed, so it stays valid. */
function canisterSignature(bytes: Uint8Array): Uint8Array {
  const { certificate, tree } = fields(bytes)
  return encode({ certificate: rewriteCertificate(certificate), tree: tree ?? null })
}

function rewriteCertificate(bytes: Cbor | undefined): Uint8Array {
  const { tree = null, signature = null, delegation } = fields(bytes)
  if (delegation === undefined || delegation === null) return encode({ tree, signature })
  const { subnet_id = null, certificate } = fields(delegation)
  return encode({ tree, signature, delegation: { subnet_id, certificate: rewriteCertificate(certificate) } })
}

/** The fields of a map, which may still be encoded, with or without CBOR's self-describing tag. */
function fields(value: Cbor | undefined): Record<string, Cbor | undefined> {
  const untagged = (b: Uint8Array): Uint8Array => (bytesToHex(b.subarray(0, 3)) === 'd9d9f7' ? b.subarray(3) : b)
  const map = value instanceof Uint8Array ? decode(untagged(value), limits.depth) : value
  if (!(map instanceof Map)) throw new Error('expected a CBOR map')
  return Object.fromEntries(map)
}

function head(major: number, n: bigint | number): Uint8Array {
  if (n < 24) return Uint8Array.of((major << 5) | Number(n))
  const size = [1, 2, 4, 8].findIndex(bytes => n < 1n << BigInt(8 * bytes))
  return concatBytes(Uint8Array.of((major << 5) | (24 + size)), hexToBytes(n.toString(16).padStart(2 << size, '0')))
}

function encode(value: Encodable): Uint8Array {
  if (typeof value === 'bigint' && value >= 0n && value < 1n << 64n) return head(0, value)
  if (value instanceof Uint8Array) return concatBytes(head(2, value.length), value)
  if (Array.isArray(value)) return concatBytes(head(4, value.length), ...value.map(encode))
  if (typeof value !== 'object' || value === null || value instanceof Map) throw new Error('a delegation holds no such value')
  // The names are ASCII, so this is the order of their encodings.
  const entries = Object.entries(value).sort(([a], [b]) => a.length - b.length || (a < b ? -1 : 1))
  return concatBytes(head(5, entries.length), ...entries.flatMap(([name, v]) => [head(3, name.length), utf8ToBytes(name), encode(v)]))
}
