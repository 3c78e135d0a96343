/** Infers the scheme that `Wallet.sign` must report, for signers that do not name it. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base58, base64nopad } from '@scure/base'
import type { Signed } from './signer.js'

type Undeclared = Omit<Signed, 'scheme'>
type Declaration = Omit<Signed, 'signature'>

const usualSchemes: Record<string, Signed['scheme']> = { bip122: 'bip322', solana: 'solana', icp: 'ic-ed25519' }

/** The most common scheme of the chain of a CAIP-10 ID. */
export const usualScheme = (signer: string): Signed['scheme'] => usualSchemes[signer.split(':')[0]!] ?? 'eip191'

const secp256k1DerBytes = 88

/** Adds the scheme that fits a signature of the text. An unreadable signature gets the usual one, and the node explains its fault. */
export function inferScheme(signer: string, text: string, signed: Undeclared): Signed {
  const scheme = usualScheme(signer)
  if (scheme === 'bip322' && decodings(signed.signature).some(isCompact)) return { ...signed, scheme: 'bip137' }
  if (scheme === 'ic-ed25519' && decodings(signed.publicKey ?? '').some(key => key.length === secp256k1DerBytes))
    return { ...signed, scheme: 'ic-secp256k1' }
  return { ...signed, scheme, ...(scheme === 'solana' && solanaEnvelope(signer, text, signed)) }
}

/** A BIP-137 signature has 65 bytes, of which the first is from 27 to 42. */
const isCompact = (bytes: Uint8Array): boolean => bytes.length === 65 && bytes[0]! >= 27 && bytes[0]! <= 42

/** The bytes that a pasted text can stand for in base58, hex or base64, ignoring padding and quotes. */
function decodings(pasted: string): Uint8Array[] {
  const text = pasted.replace(/[^\w+/-]/g, '').slice(0, 256)
  const decoders = [
    () => base58.decode(text),
    () => hexToBytes(text.replace(/^0x/i, '')),
    () => base64nopad.decode(text.replaceAll('-', '+').replaceAll('_', '/')),
  ]
  return decoders.flatMap(decode => {
    try {
      return [decode()]
    } catch {
      return []
    }
  })
}

/** Finds the off-chain message envelope in which a Solana signature verifies, if there is one. */
function solanaEnvelope(signer: string, text: string, signed: Undeclared): Declaration | undefined {
  const sized = (encoded: string, length: number) => decodings(encoded).find(bytes => bytes.length === length)
  const { applicationDomain = base58.encode(new Uint8Array(32)) } = signed
  const [key, domain, signature] = [sized(signer.split(':')[2] ?? '', 32), sized(applicationDomain, 32), sized(signed.signature, 64)]
  if (!key || !domain || !signature) return undefined
  const message = utf8ToBytes(text)
  const length = [message.length & 255, message.length >> 8]
  const verifies = (...header: number[]): boolean =>
    ed25519.verify(signature, concatBytes(Uint8Array.of(255, ...utf8ToBytes('solana offchain'), ...header), message), key)
  if (verifies(1, 1, ...key)) return { scheme: 'solana-offchain-v1' }
  for (const format of [0, 1, 2]) {
    if (verifies(0, ...domain, format, 1, ...key, ...length)) return { scheme: 'solana-offchain-v0', applicationDomain, format }
    if (verifies(0, format, ...length)) return { scheme: 'solana-offchain-ledger', format }
  }
  return undefined
}
