/** Writes the PSBT of a spend (BIP-174 and BIP-371), and reads the signatures that a wallet has added to it. */
import { bytesToHex, concatBytes, hexToBytes } from '@noble/hashes/utils.js'
import { base64 } from '@scure/base'
import { CofferError } from '../codes.js'
import { Reader, sized } from './bitcoin.js'
import { leafVersion } from './contract.js'
import { outputOf, type Spend, serialize } from './spend.js'
import { noKey } from './terms.js'

const magic = '70736274ff'
const type = {
  transaction: 0x00,
  witnessUtxo: 0x01,
  finalWitness: 0x08,
  keySignature: 0x13,
  scriptSignature: 0x14,
  leaf: 0x15,
  keyOrigin: 0x16,
  internalKey: 0x17,
}
/** Bounds the work that a pasted file can cause. */
const maxBytes = 1 << 20
const maxCandidates = 8

const entry = (kind: number, value: Uint8Array, key: Uint8Array = new Uint8Array()): Uint8Array =>
  concatBytes(sized(Uint8Array.of(kind, ...key)), sized(value))
const end = Uint8Array.of(0)

/**
 * Returns the PSBT in base64. It has no Merkle root, because OKX Wallet takes one as a request to sign with a tweaked key. The key's
 * origin is unknown, but Bitcoin Core's wallet looks only for keys that are listed with one.
 */
export function encodePsbt(s: Spend): string {
  const { script, hash, controlBlock } = s.contract[s.by]
  const inputs = s.coins.flatMap(coin => [
    entry(type.witnessUtxo, outputOf(coin.sats, s.contract.outputScript)),
    entry(type.leaf, Uint8Array.of(...script, leafVersion), controlBlock),
    entry(type.keyOrigin, Uint8Array.of(1, ...hash, 0, 0, 0, 0), hexToBytes(s.contract.terms.key)),
    entry(type.internalKey, hexToBytes(noKey)),
    end,
  ])
  return base64.encode(concatBytes(hexToBytes(magic), entry(type.transaction, serialize(s)), end, ...inputs, end))
}

/** Windows PowerShell saves a command's output in UTF-16, with a byte order mark. */
function textOf(file: Uint8Array): string {
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytesToHex(file.subarray(0, 2))]
  return new TextDecoder(encoding).decode(file)
}

/** Accepts a binary file, base64, hex, or the JSON that bitcoin-cli prints. */
function bytesOf(psbt: string | Uint8Array): Uint8Array {
  if (psbt.length > maxBytes) throw new CofferError('MALFORMED', 'the PSBT is too large')
  if (typeof psbt !== 'string' && bytesToHex(psbt.subarray(0, 5)) === magic) return psbt
  const whole = (typeof psbt === 'string' ? psbt : textOf(psbt)).replace(/[\s"']/g, '')
  const text = /^\{psbt:([^,}]*)/.exec(whole)?.[1] ?? whole
  try {
    const bytes = text.toLowerCase().startsWith(magic) ? hexToBytes(text) : base64.decode(text)
    if (bytesToHex(bytes.subarray(0, 5)) === magic) return bytes
  } catch {
    // The message below covers this case too.
  }
  throw new CofferError('MALFORMED', 'this is not a complete PSBT: its text begins with cHNidP8 in base64, or with 70736274ff in hex')
}

function* entries(r: Reader): Generator<[kind: number | undefined, value: Uint8Array]> {
  for (let key = r.sized(); key.length > 0; key = r.sized()) yield [key[0], r.sized()]
}

function* items(witness: Reader): Generator<Uint8Array> {
  for (let left = witness.count(); left > 0; left--) yield witness.sized()
}

/** Returns what may be a signature, for each input. Nothing is verified except that the PSBT holds the same transaction. */
export function signaturesIn(s: Spend, psbt: string | Uint8Array): Uint8Array[][] {
  const r = new Reader(bytesOf(psbt).subarray(5))
  const transaction = [...entries(r)].find(([kind]) => kind === type.transaction)?.[1]
  if (!transaction || bytesToHex(transaction) !== bytesToHex(serialize(s)))
    throw new CofferError('MALFORMED', 'the PSBT holds a different transaction: sign the one that is shown, and keep it in PSBT version 0')
  return s.coins.map(() =>
    [...entries(r)]
      .flatMap(([kind, value]) => {
        if (kind === type.finalWitness) return [...items(new Reader(value))] // Some wallets finalize without being asked.
        return kind === type.scriptSignature || kind === type.keySignature ? [value] : []
      })
      .slice(0, maxCandidates),
  )
}
