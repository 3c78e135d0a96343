/** The borrower's transactions: a release, an exit, and the probe that tests a wallet. */
import { schnorr } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes } from '@noble/hashes/utils.js'
import { CofferError } from '../codes.js'
import { counted, littleEndian, scriptOf, sized, tagged } from './bitcoin.js'
import type { Contract } from './contract.js'
import { feeOf, inputWeight, minCoinSats } from './figures.js'
import { maxFeeRate, networkOf, termsHash } from './terms.js'

/** An output at an escrow's address. */
export interface Coin {
  /** TXID:VOUT */
  outpoint: string
  sats: number
  /** The cluster's signature in hex, which a release needs. */
  permit?: string | undefined
}

/** An unsigned transaction that sends coins of one escrow to one address. */
export interface Spend {
  contract: Contract
  by: 'release' | 'exit'
  coins: Coin[]
  /** The serialized output. */
  output: Uint8Array
  feeSats: number
}

/** A permit is valid only with this version and sequence. */
const version = littleEndian(2, 4)
const sequence = littleEndian(0xfffffffd, 4)
/** SIGHASH_NONE|SIGHASH_ANYONECANPAY, which leaves all outputs and all other inputs to the borrower. */
const permitHashType = 0x82
const dustSats = 546
const maxSats = 21e14
/** It keeps a transaction within the standard size. */
export const maxInputs = 500

const malformed = (why: string): CofferError => new CofferError('MALFORMED', why)

function outpointOf({ outpoint, sats }: Coin): Uint8Array {
  const [, txid, vout] = /^([0-9a-f]{64}):(0|[1-9]\d{0,8})$/.exec(outpoint) ?? []
  if (!txid) throw malformed('a coin must be written as TXID:VOUT, in lowercase')
  if (!Number.isInteger(sats) || sats <= 0 || sats > maxSats) throw malformed(`the coin ${outpoint} cannot be worth ${sats} satoshis`)
  return concatBytes(hexToBytes(txid).reverse(), littleEndian(Number(vout), 4))
}

/** The output that a coin is, as transactions and PSBTs encode it. */
export const outputOf = (sats: number, script: Uint8Array): Uint8Array => concatBytes(littleEndian(sats, 8), sized(script))

const lockTime = (s: Spend): Uint8Array => littleEndian(s.by === 'exit' ? s.contract.terms.exitHeight : 0, 4)

/** Serializes the transaction, with one witness for each input if they are given. */
export function serialize(s: Spend, witnesses: Uint8Array[][] = []): Uint8Array {
  const inputs = s.coins.map(coin => concatBytes(outpointOf(coin), Uint8Array.of(0), sequence))
  const marker = Uint8Array.from(witnesses.length > 0 ? [0, 1] : [])
  return concatBytes(version, marker, counted(inputs), counted([s.output]), ...witnesses.map(w => counted(w.map(sized))), lockTime(s))
}

export const txidOf = (s: Spend): string => bytesToHex(sha256(sha256(serialize(s))).reverse())

/** Sends all the coins to an address, less a fee at a rate in sat/kvB. */
export function sweep(contract: Contract, by: Spend['by'], coins: readonly Coin[], to: string, feeRate: number): Spend {
  if (!Number.isInteger(feeRate) || feeRate < 1 || feeRate > maxFeeRate)
    throw malformed(`the fee rate must be a whole number of sat/kvB between 1 and ${maxFeeRate}`)
  if (coins.length === 0 || coins.length > maxInputs) throw malformed(`a transaction must spend between 1 and ${maxInputs} coins`)
  if (new Set(coins.map(coin => coin.outpoint)).size < coins.length) throw malformed('a coin is listed twice')
  const script = scriptOf(networkOf(contract.terms), to)
  if (bytesToHex(script) === bytesToHex(contract.outputScript)) throw malformed('the recipient is the escrow itself: use your own address')
  const draft = { contract, by, coins: coins.map(coin => ({ ...coin })), output: outputOf(0, script), feeSats: 0 }
  const leaf = contract[by]
  const witness = inputWeight([64, leaf.script.length, leaf.controlBlock.length, ...(by === 'release' ? [65] : [])]) - 4 * 41
  const feeSats = feeOf(4 * serialize(draft).length + 2 + coins.length * witness, feeRate)
  const total = coins.reduce((sum, coin) => sum + coin.sats, 0)
  if (total < feeSats + dustSats) throw malformed(`the coins are worth ${total} satoshis, which is too little for a fee of ${feeSats}`)
  return { ...draft, output: outputOf(total - feeSats, script), feeSats }
}

/** A release of a coin that cannot exist. A wallet that signs it shows that it can sign for the escrow, and authorizes nothing. */
export function probe(contract: Contract): Spend {
  const txid = bytesToHex(tagged('coffer/escrow-probe/1', termsHash(contract.terms)).reverse())
  return sweep(contract, 'release', [{ outpoint: `${txid}:0`, sats: minCoinSats }], contract.terms.refundTo, 1000)
}

/** The digest of BIP-341 for a script path without an annex. */
const sighash = (hashType: number, leafHash: Uint8Array, ...parts: Uint8Array[]): Uint8Array =>
  tagged('TapSighash', Uint8Array.of(0, hashType), version, ...parts, leafHash, Uint8Array.of(0), littleEndian(0xffffffff, 4))
const scriptPath = Uint8Array.of(2)

/** What the borrower signs for each input, with SIGHASH_DEFAULT. */
export function digests(s: Spend): Uint8Array[] {
  const ofAll = (part: (coin: Coin) => Uint8Array): Uint8Array => sha256(concatBytes(...s.coins.map(part)))
  const shared = concatBytes(
    lockTime(s),
    ofAll(outpointOf),
    ofAll(coin => littleEndian(coin.sats, 8)),
    ofAll(() => sized(s.contract.outputScript)),
    ofAll(() => sequence),
    sha256(s.output),
  )
  return s.coins.map((_, i) => sighash(0, s.contract[s.by].hash, shared, scriptPath, littleEndian(i, 4)))
}

/** What the cluster signs to permit the release of a coin. It covers the coin's value, so a valid permit confirms that too. */
export const permitDigest = ({ release, outputScript }: Contract, coin: Coin): Uint8Array =>
  sighash(permitHashType, release.hash, littleEndian(0, 4), scriptPath, outpointOf(coin), outputOf(coin.sats, outputScript), sequence)

export const verifies = (signature: Uint8Array, digest: Uint8Array, key: string): boolean =>
  signature.length === 64 && schnorr.verify(signature, digest, hexToBytes(key))

/** Returns a coin's permit as a witness item. It throws unless the permit is valid. */
export function permitOf(contract: Contract, coin: Coin): Uint8Array {
  const permit = hexToBytes(/^[0-9a-f]{128}$/.test(coin.permit ?? '') ? coin.permit! : '')
  if (!verifies(permit, permitDigest(contract, coin), contract.clusterKey))
    throw new CofferError('ESCROW_MISMATCH', `the coin ${coin.outpoint} has no valid permit of the cluster: try another node`)
  return Uint8Array.of(...permit, permitHashType)
}

/** Returns the transaction in hex as it is broadcast. `signatures` must come from `borrowerSignatures`. */
export function finish(s: Spend, signatures: Uint8Array[]): string {
  const { script, controlBlock } = s.contract[s.by]
  const witnesses = signatures.map((signature, i) => [
    ...(s.by === 'release' ? [permitOf(s.contract, s.coins[i]!)] : []),
    signature,
    script,
    controlBlock,
  ])
  return bytesToHex(serialize(s, witnesses))
}

/** Picks the borrower's valid signature from each input's candidates, and throws if one is missing. */
export function borrowerSignatures(s: Spend, candidates: Uint8Array[][]): Uint8Array[] {
  return digests(s).map((digest, i) => {
    const offered = candidates[i] ?? []
    const valid = offered.find(signature => verifies(signature, digest, s.contract.terms.key))
    if (valid) return valid
    throw new CofferError(
      'CANNOT_SIGN_ESCROW',
      offered.length === 0
        ? "the wallet returned no signature: it must hold the escrow's key and support Taproot scripts"
        : "the wallet's signature does not match the escrow's key: it must sign with that key untweaked, and with SIGHASH_DEFAULT",
    )
  })
}
