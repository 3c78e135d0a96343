import { hexToBytes } from '@noble/hashes/utils.js'

/** The head of a CBOR value. */
export function head(major: number, n: number | bigint): Uint8Array {
  const big = BigInt(n)
  if (big < 24n) return Uint8Array.of(major | Number(big))
  const size = [1, 2, 4, 8].find(s => big < 1n << BigInt(8 * s))!
  return Uint8Array.of(major | (24 + Math.log2(size)), ...hexToBytes(big.toString(16).padStart(2 * size, '0')))
}
