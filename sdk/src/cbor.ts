/** A value in Coffer's deterministic CBOR. Map keys are integers or strings. */
export type Cbor = bigint | string | Uint8Array | boolean | null | Cbor[] | Map<bigint | string, Cbor>

const bad = (why: string): never => {
  throw new Error(`invalid CBOR: ${why}`)
}

const written = new WeakMap<object, Uint8Array>()

/** Returns the bytes from which a struct or list was decoded, for checking hashes and signatures. */
export const raw = (v: Cbor | undefined): Uint8Array => (typeof v === 'object' && v !== null && written.get(v)) || bad('expected a struct')

/** Decodes one value, and rejects trailing bytes. */
export function decode(bytes: Uint8Array, maxDepth = 32): Cbor {
  let at = 0
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const take = (n: number): number => {
    if (n > bytes.length - at) bad('the data is truncated')
    at += n
    return at - n
  }
  const argument = (small: number): bigint => {
    if (small < 24) return BigInt(small)
    if (small === 24) return BigInt(view.getUint8(take(1)))
    if (small === 25) return BigInt(view.getUint16(take(2)))
    if (small === 26) return BigInt(view.getUint32(take(4)))
    if (small === 27) return view.getBigUint64(take(8))
    return bad('indefinite lengths are not supported')
  }
  const value = (depth: number): Cbor => {
    if (depth > maxDepth) bad('the data is nested too deeply')
    const start = at
    const head = view.getUint8(take(1))
    const major = head >> 5
    if (major === 7)
      return head === 0xf4 ? false : head === 0xf5 ? true : head === 0xf6 ? null : bad('floats and other simple values are not supported')
    const n = argument(head & 31)
    if (major === 0) return n
    if (major === 1) return -1n - n
    if (n > BigInt(bytes.length)) bad('the data is truncated')
    const length = Number(n)
    if (major === 2) return bytes.slice(take(length), at)
    if (major === 3) return new TextDecoder('utf-8', { fatal: true }).decode(bytes.slice(take(length), at))
    if (major === 4) {
      const items = Array.from({ length }, () => value(depth + 1))
      written.set(items, bytes.subarray(start, at))
      return items
    }
    if (major === 5) {
      const map = new Map<bigint | string, Cbor>()
      for (let i = 0; i < length; i++) {
        const key = value(depth + 1)
        if (typeof key !== 'bigint' && typeof key !== 'string') return bad('a map key is not an integer or a string')
        if (map.has(key)) bad('a map has a duplicate key')
        map.set(key, value(depth + 1))
      }
      written.set(map, bytes.subarray(start, at))
      return map
    }
    if (n !== 2n) return bad('only the bignum tag is supported')
    const big = value(depth + 1)
    return big instanceof Uint8Array ? big.reduce((sum, b) => (sum << 8n) | BigInt(b), 0n) : bad('a bignum is not a byte string')
  }
  const out = value(0)
  if (at !== bytes.length) bad('extra data follows the value')
  return out
}

/** Returns a field of a decoded struct by its number. */
export const field = (of: Cbor | undefined, n: number): Cbor | undefined =>
  of instanceof Map ? of.get(BigInt(n)) : bad('expected a struct')
export const list = (v: Cbor | undefined): Cbor[] => (Array.isArray(v) ? v : v === null || v === undefined ? [] : bad('expected an array'))
export const text = (v: Cbor | undefined): string => (typeof v === 'string' ? v : v === undefined ? '' : bad('expected a string'))
export const number = (v: Cbor | undefined): bigint => (typeof v === 'bigint' ? v : v === undefined ? 0n : bad('expected an integer'))
export const octets = (v: Cbor | undefined): Uint8Array =>
  v instanceof Uint8Array ? v : v === undefined || v === null ? new Uint8Array() : bad('expected a byte string')
