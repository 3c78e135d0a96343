/** Principals and accounts of the Internet Computer. They are apart from address.ts, so that a page loads base32 only if it needs it. */
import { sha224 } from '@noble/hashes/sha2.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base32nopad } from '@scure/base'

/** The principal that a key in DER signs for on the Internet Computer. */
export const principalOf = (der: Uint8Array): Uint8Array => concatBytes(sha224(der), Uint8Array.of(2))

const base32 = (b: Uint8Array): string => base32nopad.encode(b).toLowerCase()

export const principalText = (owner: Uint8Array): string => base32(concatBytes(crc32(owner), owner)).replace(/.{5}(?=.)/g, '$&-')

/** A principal's subaccount, other than the default one: as exchanges write it, and as wallets do. */
export function icpAccount(owner: Uint8Array, subaccount: Uint8Array): { address: string; icrc1: string } {
  const hash = sha224(concatBytes(utf8ToBytes('\naccount-id'), owner, subaccount))
  const digits = bytesToHex(subaccount).replace(/^0+/, '')
  return {
    address: bytesToHex(concatBytes(crc32(hash), hash)),
    icrc1: `${principalText(owner)}-${base32(crc32(concatBytes(owner, subaccount)))}.${digits}`,
  }
}

function crc32(b: Uint8Array): Uint8Array {
  let crc = 0xffffffff
  for (const x of b) {
    crc ^= x
    for (let i = 0; i < 8; i++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0)
  }
  return hexToBytes(((crc ^ 0xffffffff) >>> 0).toString(16).padStart(8, '0'))
}
