import { type Asset, toUnits } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'

/**
 * The text of a QR code for wallets: a payment link for a native coin on Bitcoin (BIP-21) or an EVM network (ERC-681), and otherwise the
 * address. A token gets no link, because such a link begins with the contract, and some wallets have paid the contract.
 */
export function paymentText(asset: Asset, address: string, amount: string | undefined): string {
  if (asset.caip2.startsWith('bip122:')) return `bitcoin:${address}${amount ? `?amount=${amount}` : ''}`
  if (!isEvm(asset.caip2) || asset.token) return address
  return `ethereum:${address}@${asset.caip2.split(':')[1]}${amount ? `?value=${toUnits(amount, asset.decimals)}` : ''}`
}
