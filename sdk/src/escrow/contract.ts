/** Derives an escrow's scripts and address from its terms and the cluster's master key. */
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { bytesToHex, concatBytes, hexToBytes } from '@noble/hashes/utils.js'
import { bech32m } from '@scure/base'
import { childOf, hrpOf } from '../keys/derive.js'
import { littleEndian, sized, tagged } from './bitcoin.js'
import { networkOf, noKey, type Terms, termsHash } from './terms.js'

/** A script, with the proof that it belongs to the address. */
export interface Leaf {
  script: Uint8Array
  hash: Uint8Array
  controlBlock: Uint8Array
}

export interface Contract {
  terms: Terms
  /** The cluster's compressed master key, in hex. */
  masterKey: string
  /** The cluster's x-only key for this escrow, in hex. */
  clusterKey: string
  release: Leaf
  exit: Leaf
  outputScript: Uint8Array
  address: string
  /** The output descriptor, without a checksum. */
  descriptor: string
}

export const leafVersion = 0xc0
const op = { numEqual: 0x9c, checkSig: 0xac, checkSigVerify: 0xad, checkLockTimeVerify: 0xb1, checkSigAdd: 0xba }

const keyThen = (key: string, opcode: number): Uint8Array => concatBytes(sized(hexToBytes(key)), Uint8Array.of(opcode))

/** Pushes a positive number in its shortest form, in which the highest bit is the sign. */
function numberThen(n: number, opcode: number): Uint8Array {
  const push = n <= 16 ? Uint8Array.of(0x50 + n) : sized(littleEndian(n, Math.floor(n.toString(2).length / 8) + 1))
  return concatBytes(push, Uint8Array.of(opcode))
}

export const leafHash = (script: Uint8Array): Uint8Array => tagged('TapLeaf', Uint8Array.of(leafVersion), sized(script))

const branch = (a: Uint8Array, b: Uint8Array): Uint8Array => tagged('TapBranch', ...(bytesToHex(a) < bytesToHex(b) ? [a, b] : [b, a]))

/** The compressed output key of BIP-341. Without a root, the output has no scripts. */
export function outputKey(internal: Uint8Array, root: Uint8Array = new Uint8Array()): Uint8Array {
  const { Point } = secp256k1
  const tweak = BigInt(`0x${bytesToHex(tagged('TapTweak', internal, root))}`)
  return Point.fromBytes(Uint8Array.of(2, ...internal))
    .add(Point.BASE.multiply(tweak))
    .toBytes(true)
}

/** `terms` must come from `validTerms`. */
export function contractOf(terms: Terms, masterKey: string): Contract {
  const { key, guardians, quorum, exitHeight } = terms
  const path = { chain: 'btc', role: 'escrow', subaccount: termsHash(terms), counter: 0n }
  const child = childOf('bip340', `ecdsa-${terms.generation}`, hexToBytes(masterKey), path)
  const clusterKey = bytesToHex(outputKey(child.pub.slice(1)).slice(1))

  const release = concatBytes(keyThen(key, op.checkSigVerify), keyThen(clusterKey, op.checkSig))
  const votes = guardians.map((guardian, i) => keyThen(guardian, i === 0 ? op.checkSig : op.checkSigAdd))
  const collect = concatBytes(keyThen(clusterKey, op.checkSigVerify), ...votes, numberThen(quorum, op.numEqual))
  const exit = concatBytes(keyThen(key, op.checkSigVerify), numberThen(exitHeight, op.checkLockTimeVerify))

  const lower = branch(leafHash(collect), leafHash(exit))
  const output = outputKey(hexToBytes(noKey), branch(leafHash(release), lower))
  const leaf = (script: Uint8Array, ...siblings: Uint8Array[]): Leaf => ({
    script,
    hash: leafHash(script),
    controlBlock: concatBytes(Uint8Array.of(leafVersion | (output[0]! & 1)), hexToBytes(noKey), ...siblings),
  })
  const and = (first: string, second: string): string => `and_v(v:pk(${first}),${second})`
  const lowerTree = `{${and(clusterKey, `multi_a(${quorum},${guardians.join()})`)},${and(key, `after(${exitHeight})`)}}`
  return {
    terms,
    masterKey,
    clusterKey,
    release: leaf(release, lower),
    exit: leaf(exit, leafHash(collect), leafHash(release)),
    outputScript: Uint8Array.of(0x51, 32, ...output.slice(1)),
    address: bech32m.encode(hrpOf(networkOf(terms)), [1, ...bech32m.toWords(output.slice(1))]),
    descriptor: `tr(${noKey},{${and(key, `pk(${clusterKey})`)},${lowerTree}})`,
  }
}
