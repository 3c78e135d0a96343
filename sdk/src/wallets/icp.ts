import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { principalOf, principalText } from '../address.js'
import { asked, type Found, walletOf } from './wallet.js'

interface Plug {
  requestConnect(): Promise<{ derKey?: ArrayBuffer | Uint8Array; toDer?(): ArrayBuffer | Uint8Array }>
  signMessage?(text: string): Promise<ArrayBuffer | Uint8Array | string>
}

/** Plug, where it signs texts. */
export async function icp(chain: string): Promise<Found[]> {
  const plug = (window as { ic?: { plug?: Plug } }).ic?.plug
  if (!plug?.signMessage) return []
  const connect: Found['connect'] = async () => {
    const key = await asked(plug.requestConnect())
    const der = new Uint8Array(key.toDer?.() ?? key.derKey ?? [])
    return walletOf(`${chain}:${principalText(principalOf(der))}`, 'ic-secp256k1', async text => {
      const signature = await plug.signMessage!(text)
      const bytes = typeof signature === 'string' ? hexToBytes(signature.replace(/^0x/, '')) : new Uint8Array(signature)
      return { signature: bytesToHex(bytes), publicKey: bytesToHex(der) }
    })
  }
  return [{ name: 'Plug', chain, connect }]
}
