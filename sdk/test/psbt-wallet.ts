/** A wallet's side of a PSBT. It knows nothing about escrows, and shares no code with the SDK. */
import { createHash } from 'node:crypto'
import { schnorr, secp256k1 } from '@noble/curves/secp256k1.js'

type Entry = [key: Buffer, value: Buffer]

const sha = (...parts: Uint8Array[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest()
const tagged = (tag: string, ...parts: Uint8Array[]): Buffer => sha(sha(Buffer.from(tag)), sha(Buffer.from(tag)), ...parts)
const sized = (b: Buffer): Buffer => Buffer.concat([Buffer.from(b.length < 253 ? [b.length] : [253, b.length & 255, b.length >> 8]), b])
const valueIn = (map: Entry[], type: number): Buffer => map.find(([key]) => key[0] === type)?.[1] ?? Buffer.alloc(0)

/** The key-value maps of a PSBT: the global one, those of the inputs, and those of the outputs. */
export function mapsOf(psbt: Buffer): Entry[][] {
  let at = 5
  const item = (): Buffer => {
    const long = psbt[at] === 253
    const size = long ? psbt.readUInt16LE(at + 1) : psbt.readUInt8(at)
    at += (long ? 3 : 1) + size
    return psbt.subarray(at - size, at)
  }
  const maps: Entry[][] = []
  while (at < psbt.length) {
    const map: Entry[] = []
    for (let key = item(); key.length > 0; key = item()) map.push([key, item()])
    maps.push(map)
  }
  return maps
}

export const psbtOf = (maps: Entry[][]): Buffer =>
  Buffer.concat([Buffer.from('70736274ff', 'hex'), ...maps.flatMap(map => [...map.flat().map(sized), Buffer.of(0)])])

function tweaked(privateKey: Uint8Array): Uint8Array {
  const { Fn } = secp256k1.Point
  const [parity, ...x] = secp256k1.getPublicKey(privateKey)
  const d = Fn.fromBytes(privateKey)
  return Fn.toBytes(Fn.add(parity === 3 ? Fn.neg(d) : d, Fn.fromBytes(tagged('TapTweak', Buffer.from(x)))))
}

/** Signs the script of every input of a transaction with one output. With `tweak`, it uses the key of its own Taproot address. */
export function signPsbt(psbt: Buffer, privateKey: Uint8Array, tweak = false): Buffer {
  const maps = mapsOf(psbt)
  const tx = valueIn(maps[0] ?? [], 0)
  const inputs = maps.slice(1, -1)
  const ofInputs = (from: number, to: number): Buffer => sha(...inputs.map((_, i) => tx.subarray(5 + 41 * i + from, 5 + 41 * i + to)))
  const ofCoins = (from: number, to?: number): Buffer => sha(...inputs.map(map => valueIn(map, 1).subarray(from, to)))
  const outputs = sha(tx.subarray(6 + 41 * inputs.length, -4))
  const shared = [
    Buffer.of(0, 0),
    tx.subarray(0, 4),
    tx.subarray(-4),
    ofInputs(0, 36),
    ofCoins(0, 8),
    ofCoins(8),
    ofInputs(37, 41),
    outputs,
  ]
  const key = tweak ? tweaked(privateKey) : privateKey
  inputs.forEach((map, i) => {
    const leaf = tagged('TapLeaf', Buffer.of(0xc0), sized(valueIn(map, 0x15).subarray(0, -1)))
    const digest = tagged('TapSighash', ...shared, Buffer.of(2, i, 0, 0, 0), leaf, Buffer.of(0, 255, 255, 255, 255))
    map.push([Buffer.of(0x14, ...schnorr.getPublicKey(key), ...leaf), Buffer.from(schnorr.sign(digest, key))])
  })
  return psbtOf(maps)
}
