import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { ripemd160 } from '@noble/hashes/legacy.js'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base58, bech32, bech32m } from '@scure/base'
import { checksummed, icpAccount, principalOf } from '../address.js'
import { isCode } from '../codes.js'
import { type Coffer, CofferError, type Pin, read } from '../index.js'
import { allAddresses, familyOf } from '../networks.js'
import { utxoNamed, utxoOf } from '../utxo.js'
import { head } from './cbor-head.js'
import { confirmAsset, confirmWatched } from './payable.js'
import { followKeys, pinnedGeneration } from './rotation.js'

/** Coins sent to a supply address are supplied and earn interest. Coins sent to a repay address repay debt. */
export type Purpose = 'supply' | 'repay'

/** The derivation path of a child key. */
export interface Path {
  chain: string
  role: string
  subaccount: Uint8Array
  counter: bigint
}

export interface Derived {
  /** Name of the chain, as in `pin.chains`. */
  chain: string
  caip2: string
  purpose: Purpose
  role: string
  address: string
  /** The same account in the ICRC-1 form that wallets use. Exchanges need `address` to send ICP. */
  icrc1?: string
  /** On a UTXO chain, an equivalent address from which the cluster can spend more cheaply. Prefer it for display. */
  taproot?: string
  key: string
  /** CBOR in hex */
  path: string
}

/** Derives an account's address on a chain from the pinned keys alone. It is the same on all EVM networks. */
export function deriveAddress(pin: Pin, of: { account: string; chain: string; purpose: Purpose }): Derived {
  const { account, purpose } = of
  const caip2 = Object.hasOwn(pin.chains, of.chain) ? pin.chains[of.chain] : undefined
  const chain = caip2 && familyOf(of.chain, caip2)
  if (!caip2 || !chain)
    throw new CofferError('MALFORMED', `cannot derive deposit addresses on the unknown chain ${JSON.stringify(of.chain)}`)
  if (!/^[0-9a-f]{32}$/.test(account)) throw new CofferError('MALFORMED', 'the account ID must be 32 lowercase hex digits')
  const numbered = chain === 'sol' || chain === 'icp'
  const scheme = numbered ? 'ed25519' : 'ecdsa'
  const master = (pin.rotated ?? pin).keys.find(key => key.scheme === scheme)
  if (!master) throw new CofferError('NO_KEYS')
  const utxo = utxoNamed(chain)
  const role = utxo ? 'minter' : 'deposit'
  const subaccount = new Uint8Array(32)
  subaccount.set([purpose === 'supply' ? 1 : 2, 0, 16, ...hexToBytes(account)])
  const own = { chain, role, subaccount, counter: 0n }
  // On the Internet Computer one principal, the vault's, holds all accounts.
  const by = chain === 'icp' ? { chain, role: 'hot', subaccount: new Uint8Array(32), counter: 0n } : own
  const child = childOf(scheme, master.key, hexToBytes(master.masterPub), by)
  const path = bytesToHex(pathBytes({ ...own, counter: child.counter }))
  const out = { chain: of.chain, caip2, purpose, role, key: master.key, path }
  if (utxo) {
    const shown = pin.taproot && childOf('bip340', master.key, hexToBytes(master.masterPub), by)
    return { ...out, address: p2wpkh(caip2, child.pub), ...(shown && { taproot: p2tr(caip2, shown.pub) }) }
  }
  if (chain === 'eth') return { ...out, address: ethereum(child.pub) }
  if (chain === 'sol') return { ...out, address: base58.encode(child.pub) }
  return { ...out, ...icpAccount(principalOf(concatBytes(hexToBytes('302a300506032b6570032100'), child.pub)), subaccount) }
}

/**
 * Returns an account's deposit address. It is derived locally, and returned only if the node reports the same one. A
 * node's differing address is never used or quoted. After a key rotation, this advances `c.pin` to the new keys.
 */
export async function depositAddress(c: Coffer, of: { account: string; asset: string; purpose: Purpose }): Promise<Derived> {
  try {
    return await confirmedAddress(c, of)
  } catch (e) {
    if (!(e instanceof CofferError && e.node)) throw e
    // Programs show this error where the user expects an address, so it carries none of the node's text.
    const { code, node, retryable, retryAfter } = e
    throw new CofferError(isCode(code) ? code : 'INVALID_ANSWER', undefined, {
      node,
      retryable: Boolean(retryable),
      ...(retryAfter && { retryAfter: Number(retryAfter) }),
    })
  }
}

async function confirmedAddress(c: Coffer, of: { account: string; asset: string; purpose: Purpose }): Promise<Derived> {
  const asset = Object.hasOwn(c.assets, of.asset) ? c.assets[of.asset] : undefined
  if (!asset)
    throw new CofferError('UNKNOWN_POOL', `unknown asset ${JSON.stringify(of.asset)}: the assets are ${Object.keys(c.assets).join(', ')}`)
  await confirmAsset(c, asset, of.account)
  // A wallet sends on the asset's network, which must be the one that the chain's name stands for.
  if (Object.entries(c.pin.chains).some(([name, caip2]) => (name === asset.chain) !== (caip2 === asset.caip2)))
    throw new CofferError('PIN_MISMATCH', `a node places the asset ${asset.id} on another network than the pinned one: do not use it`)
  const account = await read(c, '/v1/accounts/{id}', { id: of.account })
  if (account.escrow && (of.purpose === 'supply' || of.asset !== account.escrow.terms.asset))
    throw new CofferError('NOT_ALLOWED', 'this account is an escrow loan, which takes only repayments: collateral goes to its escrow')
  const named = allAddresses(account).find(a => a.chain === asset.chain && a.purpose === of.purpose)
  if (!named) throw new CofferError('NO_KEYS', 'the account has no deposit address on this chain yet: try again in a moment')
  if (Number(String(named.key).split('-')[1]) > pinnedGeneration(c.pin)) await followKeys(c)
  const pin = { ...c.pin, chains: { [asset.chain]: asset.caip2, ...c.pin.chains } } // A vote may have added the chain.
  // After a vote enables Taproot addresses, it takes a while until each account has one.
  const own = deriveAddress(
    { ...pin, taproot: named.taproot !== undefined },
    { account: of.account, chain: asset.chain, purpose: of.purpose },
  )
  const isOwn = (a: typeof named): boolean => Object.entries(own).every(([field, value]) => a[field as keyof typeof a] === value)
  if (!isOwn(named)) throw new CofferError('ADDRESS_MISMATCH')
  await confirmWatched(c, of.account, known => allAddresses(known).some(isOwn), {
    repayment: of.purpose === 'repay',
    pinned: !own.taproot || c.pin.taproot === true,
  })
  // Tokens on the Internet Computer do not support 64-digit account identifiers.
  return asset.token && own.icrc1 ? { ...own, address: own.icrc1 } : own
}

const array = 4 << 5
const str = 3 << 5
const bytes = 2 << 5

const cborText = (s: string): Uint8Array => concatBytes(head(str, utf8ToBytes(s).length), utf8ToBytes(s))
const cborBytes = (b: Uint8Array): Uint8Array => concatBytes(head(bytes, b.length), b)

/** CBOR of [chain, role, subaccount, counter]. */
export function pathBytes(p: Path): Uint8Array {
  return concatBytes(head(array, 4), cborText(p.chain), cborText(p.role), cborBytes(p.subaccount), head(0, p.counter))
}

/** Derives the child key master + delta·G. If a hash gives no usable key, the counter is incremented. */
export function childOf(scheme: string, key: string, master: Uint8Array, path: Path): { delta: bigint; pub: Uint8Array; counter: bigint } {
  const { Point } = scheme === 'ed25519' ? ed25519 : secp256k1
  for (let counter = path.counter; counter < path.counter + 16n; counter++) {
    const hashed = [cborText(scheme), cborText(key), cborBytes(master), pathBytes({ ...path, counter })]
    const hash = sha512(concatBytes(utf8ToBytes('coffer/derive/1'), head(array, 4), ...hashed))
    const delta = BigInt(`0x${bytesToHex(hash)}`) % Point.Fn.ORDER
    if (delta === 0n) continue
    const pub = scheme === 'ed25519' ? edwards(master, delta) : weierstrass(master, delta)
    if (pub) return { delta, pub, counter }
  }
  throw new Error('key derivation found no valid child key')
}

function weierstrass(master: Uint8Array, delta: bigint): Uint8Array | undefined {
  const { Point } = secp256k1
  const sum = Point.fromBytes(master).add(Point.BASE.multiply(delta))
  return sum.is0() ? undefined : sum.toBytes(true)
}

function edwards(master: Uint8Array, delta: bigint): Uint8Array | undefined {
  const { Point } = ed25519
  const m = Point.fromBytes(master)
  if (!m.isTorsionFree() || m.is0()) throw new Error('the master public key is invalid')
  const sum = m.add(Point.BASE.multiply(delta))
  return sum.is0() ? undefined : sum.toBytes()
}

/** The prefix of SegWit addresses on a network of a UTXO chain. */
export function hrpOf(caip2: string): string {
  const hrp = utxoOf(caip2)?.hrp
  if (!hrp) throw new CofferError('MALFORMED', `${caip2} is not a supported network of a UTXO chain`)
  return hrp
}

export function p2wpkh(caip2: string, pub: Uint8Array): string {
  return bech32.encode(hrpOf(caip2), [0, ...bech32.toWords(ripemd160(sha256(pub)))])
}

/** Returns the Taproot address of a key, with the BIP-341 tweak for an output without scripts (BIP-86). */
export function p2tr(caip2: string, pub: Uint8Array): string {
  const { Point } = secp256k1
  const x = pub.slice(1)
  const tag = sha256(utf8ToBytes('TapTweak'))
  const tweak = BigInt(`0x${bytesToHex(sha256(concatBytes(tag, tag, x)))}`)
  const shown = Point.fromBytes(concatBytes(Uint8Array.of(2), x))
    .add(Point.BASE.multiply(tweak))
    .toBytes(true)
    .slice(1)
  return bech32m.encode(hrpOf(caip2), [1, ...bech32m.toWords(shown)])
}

export function ethereum(pub: Uint8Array): string {
  return checksummed(bytesToHex(keccak_256(secp256k1.Point.fromBytes(pub).toBytes(false).slice(1)).slice(12)))
}
