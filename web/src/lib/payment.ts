import { type Asset, toUnits } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { utxoOf } from 'coffer-sdk/utxo.ts'

/**
 * The text of a QR code for wallets: a payment link for a native coin on a UTXO chain (BIP-21) or an EVM network (ERC-681), and otherwise
 * the address. An ERC-20 token gets no link, because such a link begins with the contract, and some wallets have paid the contract.
 */
export function paymentText(asset: Asset, address: string, amount: string | undefined): string {
  const utxo = utxoOf(asset.caip2)
  if (utxo) return `${utxo.linkScheme}:${address}${amount ? `?amount=${amount}` : ''}`
  if (!isEvm(asset.caip2) || asset.token) return address
  return `ethereum:${address}@${asset.caip2.split(':')[1]}${amount ? `?value=${toUnits(amount, asset.decimals)}` : ''}`
}

/** A Solana Pay link names no network, so on a test network it would make a wallet send real coins. */
const solanaMainnet = 'solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp'

/** A link that opens the payment in a wallet on this device, if the asset has a safe one. */
export function paymentLink(asset: Asset, address: string, amount: string | undefined): string | undefined {
  if (asset.caip2 === solanaMainnet) {
    const query = String(new URLSearchParams({ ...(amount && { amount }), ...(asset.token && { 'spl-token': asset.token }) }))
    return `solana:${address}${query && `?${query}`}`
  }
  const text = paymentText(asset, address, amount)
  return text === address ? undefined : text
}
