import { signerOf } from '../address.js'
import type { Signed } from '../index.js'
import { type Wallet, walletOf } from './wallet.js'

/**
 * Creates a wallet for an external signer, such as a device or a terminal. `give` shows the message, which must be
 * signed exactly and without a final newline, and resolves to the pasted signature. Whitespace is removed from it.
 */
export function paste(signer: string, scheme: Signed['scheme'], give: (text: string) => Promise<string | Omit<Signed, 'scheme'>>): Wallet {
  return walletOf(signerOf(signer), scheme, async text => {
    const back = await give(text)
    const signed = typeof back === 'string' ? { signature: back } : back
    return { ...signed, signature: signed.signature.replace(/\s/g, '') }
  })
}
