import { checkCanSign, payee } from './address.js'
import type { components } from './api.js'
import { CofferError } from './codes.js'
import { canSign } from './utxo.js'

type Posted = components['schemas']['Signed']
/** A signature with its scheme. */
export type Signed = Posted & Required<Pick<Posted, 'scheme' | 'signature'>>

const base58Digits = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

/** The number of bytes that a base58 text encodes. A decoder would add its whole library to a page's first download. */
function base58Length(text: string): number {
  const significant = text.replace(/^1+/, '')
  let bytes = text.length - significant.length
  for (let n = [...significant].reduce((n, digit) => n * 58n + BigInt(base58Digits.indexOf(digit)), 0n); n > 0n; n >>= 8n) bytes++
  return bytes
}

/** The CAIP-2 namespace that the format of a plain address implies. */
function namespaceOf(address: string): string | undefined {
  if (/^0x/i.test(address)) return 'eip155'
  if (/^([a-z2-7]{5}-)+[a-z2-7]{1,5}$/.test(address)) return 'icp'
  if (/^(bc|tb|bcrt)1[02-9ac-hj-np-z]+$/.test(address) || /^(BC|TB|BCRT)1[02-9AC-HJ-NP-Z]+$/.test(address)) return 'bip122'
  if (!/^[1-9A-HJ-NP-Za-km-z]{25,44}$/.test(address)) return undefined
  const bytes = base58Length(address)
  if (bytes === 25) return 'bip122'
  return bytes === 32 ? 'solana' : undefined
}

/**
 * Returns a wallet's CAIP-10 ID. A plain address is placed on the first of the accepted chains that uses its format.
 * `findWallets` chooses the same chain, so both lead to the same account.
 */
export function signerOn(chains: readonly string[], typed: string): string {
  const address = typed.trim()
  checkCanSign(address)
  if (address.includes(':')) return payee(address)
  const namespace = namespaceOf(address)
  const chain = namespace && chains.find(id => id.startsWith(`${namespace}:`) && canSign(id))
  if (chain) return payee(address, chain)
  // The input is not quoted, because it may be a private key that was passed by mistake.
  throw new CofferError('MALFORMED', `the wallet's address is not on any chain that this cluster accepts: ${chains.join(', ')}`)
}

/** Adds the scheme to a signature from `personal_sign`, which viem's and ethers' `signMessage` return as a string. */
export function withScheme(signature: Signed | string): Signed {
  if (typeof signature !== 'string') return signature
  if (/^0x[0-9a-f]{130}$/i.test(signature)) return { scheme: 'eip191', signature }
  throw new CofferError(
    'MALFORMED',
    'a signature given as a string must be an Ethereum signature of 0x and 130 hex digits: for other wallets, pass { scheme, signature }',
  )
}
