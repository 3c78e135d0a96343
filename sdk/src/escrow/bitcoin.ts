/** The encodings of Bitcoin that an escrow needs. */
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { bech32, bech32m, createBase58check } from '@scure/base'
import { payee } from '../address.js'
import { CofferError } from '../codes.js'
import { hrpOf } from '../keys/derive.js'

/** A tagged hash of BIP-340. */
export function tagged(tag: string, ...parts: Uint8Array[]): Uint8Array {
  const prefix = sha256(utf8ToBytes(tag))
  return sha256(concatBytes(prefix, prefix, ...parts))
}

/** An unsigned integer in little-endian order. */
export const littleEndian = (n: number, size: number): Uint8Array =>
  Uint8Array.from({ length: size }, (_, i) => Number((BigInt(n) >> BigInt(8 * i)) & 0xffn))

/** A count below 65,536, as transactions encode it. */
export const compactSize = (n: number): Uint8Array => (n < 253 ? Uint8Array.of(n) : Uint8Array.of(253, ...littleEndian(n, 2)))

/** Bytes that are preceded by their length. */
export const sized = (bytes: Uint8Array): Uint8Array => concatBytes(compactSize(bytes.length), bytes)

/** Items that are preceded by their count. */
export const counted = (items: Uint8Array[]): Uint8Array => concatBytes(compactSize(items.length), ...items)

/** Reads these encodings, and throws if the data ends early. */
export class Reader {
  #at = 0
  constructor(private readonly bytes: Uint8Array) {}

  take(size: number): Uint8Array {
    if (size > this.bytes.length - this.#at) throw new CofferError('MALFORMED', 'the PSBT is incomplete: copy all of it')
    this.#at += size
    return this.bytes.subarray(this.#at - size, this.#at)
  }

  integer(size: number): number {
    return this.take(size).reduceRight((n, byte) => n * 256 + byte, 0)
  }

  count(): number {
    const first = this.integer(1)
    return first < 253 ? first : this.integer(2 ** (first - 252))
  }

  sized(): Uint8Array {
    return this.take(this.count())
  }
}

function segwitScript(hrp: string, address: string): Uint8Array | undefined {
  for (const [coder, version, sizes] of [
    [bech32, 0, [20, 32]],
    [bech32m, 1, [32]],
  ] as const) {
    const decoded = coder.decodeUnsafe(address)
    const program = decoded && decoded.prefix === hrp && decoded.words[0] === version && coder.fromWordsUnsafe(decoded.words.slice(1))
    if (program && sizes.some(size => size === program.length)) return concatBytes(Uint8Array.of(version && 0x51), sized(program))
  }
  return undefined
}

function legacyScript(hrp: string, address: string): Uint8Array | undefined {
  try {
    const [version, ...hash] = createBase58check(sha256).decode(address)
    const [keyHash, scriptHash] = hrp === 'bc' ? [0x00, 0x05] : [0x6f, 0xc4]
    if (hash.length !== 20) return undefined
    if (version === keyHash) return Uint8Array.of(0x76, 0xa9, 20, ...hash, 0x88, 0xac)
    return version === scriptHash ? Uint8Array.of(0xa9, 20, ...hash, 0x87) : undefined
  } catch {
    return undefined
  }
}

/** The output script of a plain or CAIP-10 address on the network with this CAIP-2 ID. */
export function scriptOf(network: string, typed: string): Uint8Array {
  const [hrp, address] = [hrpOf(network), payee(typed, network).slice(network.length + 1)]
  const script = segwitScript(hrp, address) ?? legacyScript(hrp, address)
  // The input is not quoted, because it may be a private key.
  if (!script) throw new CofferError('MALFORMED', "the address is not valid on the escrow's Bitcoin network: copy it again")
  return script
}
