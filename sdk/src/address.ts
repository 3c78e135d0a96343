import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { CofferError } from './codes.js'
import { chainsOfAddress, isHrp, isMweb, utxoNamed, utxoOf } from './utxo.js'

export { icpAccount, principalOf, principalText } from './principal.js'

/** Returns the checksummed Ethereum address (EIP-55) for 40 hex digits. */
export function checksummed(digits: string): string {
  const small = digits.toLowerCase()
  const sum = bytesToHex(keccak_256(utf8ToBytes(small)))
  return `0x${[...small].map((c, i) => (Number.parseInt(sum[i]!, 16) > 7 ? c.toUpperCase() : c)).join('')}`
}

const refuse = (typed: string, why: string): never => {
  // A private key in wallet import format must not be quoted.
  const quoted = /\b[569KLTc][1-9A-HJ-NP-Za-km-z]{50,51}\b/.test(typed)
    ? 'this looks like a private key, and'
    : JSON.stringify(typed.slice(0, 100))
  throw new CofferError('MALFORMED', `${quoted} ${why}`)
}

/** Whether an address has the characters and length that the ledger accepts. An ICP principal with a subaccount exceeds CAIP-10's 128. */
export const isAddressOn = (chain: string, address: string): boolean =>
  /^[A-Za-z0-9.%-]+$/.test(address) && address.length <= (chain.startsWith('icp:') ? 136 : 128)

/** Names a network in an error. The references of UTXO chains mean nothing to a reader. */
export const networkName = (caip2: string): string => (utxoOf(caip2) ? `${utxoOf(caip2)?.title} (${caip2})` : caip2)

/** Why an address of one UTXO chain cannot be paid on another, if that is the case. */
function wrongChain(on: string, address: string): string | undefined {
  const own = utxoOf(on)
  if (!own) return undefined
  const advice = `use a ${own.title} address, such as one that begins with ${own.hrp}1`
  if (isMweb(address)) return `this is a Litecoin MWEB address, which Coffer cannot pay: ${advice}`
  const chains = chainsOfAddress(address)
  if (!chains[0] || chains.some(chain => chain.name === own.name)) return undefined
  // Litecoin once used Bitcoin's prefixes for P2SH.
  if (own.name === 'ltc' && /^[23]/.test(address))
    return `an address that begins with ${address[0]} is ambiguous, because it can belong to Bitcoin or to Litecoin: ${advice}`
  return `this is a ${chains[0].title} address, and ${own.symbol} sent to it would be lost: ${advice}`
}

/** Normalizes an address to the CAIP-10 form that messages use. A plain address is placed on `chain`. */
export function payee(typed: string, chain?: string): string {
  const clean = typed.replace(/[\s\u200b-\u200f\u2060\ufeff]/g, '')
  const parts = clean.split(':')
  if (parts.length !== 1 && parts.length !== 3)
    return refuse(typed, 'is not a valid address: use a plain address or a CAIP-10 ID such as eip155:1:0x…')
  const on = parts.length === 3 ? `${parts[0]}:${parts[1]}` : chain
  const address = parts.at(-1)!
  if (!on) return refuse(typed, 'does not specify a chain: use a CAIP-10 ID such as eip155:1:0x…')
  if (chain !== undefined && on !== chain)
    return refuse(typed, `is on ${networkName(on)}, but the address must be on ${networkName(chain)}`)
  if (!isAddressOn(on, address)) return refuse(typed, 'is not a valid address')
  if (/^(0x)?[0-9a-fA-F]{64}$/.test(address) && !on.startsWith('icp:')) {
    throw new CofferError(
      'MALFORMED',
      'this looks like a transaction ID or a private key, not an address: if it is a key, anyone who sees it can take its funds',
    )
  }
  if (on.startsWith('eip155:')) {
    const digits = address.replace(/^0x/i, '')
    if (!/^[0-9a-fA-F]{40}$/.test(digits)) return refuse(typed, 'is not an Ethereum address: expected 0x and 40 hex digits')
    const right = checksummed(digits)
    if (digits !== digits.toLowerCase() && digits !== digits.toUpperCase() && right.slice(2) !== digits) {
      return refuse(typed, 'has an invalid checksum: copy the address again')
    }
    return `${on}:${right}`
  }
  const wrong = wrongChain(on, address)
  if (wrong) throw new CofferError('MALFORMED', wrong)
  const segwit = utxoOf(on) && isHrp(address.split('1')[0]!) && address === address.toUpperCase()
  return `${on}:${segwit ? address.toLowerCase() : address}`
}

/** Rejects a plain address or CAIP-10 ID that can only belong to a wallet which cannot sign requests. */
export function checkCanSign(typed: string): void {
  const address = typed.split(':').at(-1)!.trim()
  const named = isMweb(address) ? utxoNamed('ltc') : utxoOf(typed.trim())
  const chains = named && !named.canSign ? [named] : chainsOfAddress(address)
  if (chains[0] && !chains.some(chain => chain.canSign))
    throw new CofferError(
      'MALFORMED',
      `${chains[0].title} wallets cannot sign requests: open a loan that needs no signature, or sign with a wallet of another chain`,
    )
}

/** Normalizes a signer's CAIP-10 ID to the form that messages use. */
export function signerOf(typed: string): string {
  checkCanSign(typed)
  return payee(typed)
}
