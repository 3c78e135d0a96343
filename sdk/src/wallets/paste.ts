import { signerOf } from '../address.js'
import type { Signed } from '../index.js'
import { type Wallet, walletOf } from './wallet.js'

/**
 * A wallet elsewhere: a device, another machine, a terminal. `give` shows the text, to be signed to the letter and without a line end, and
 * resolves to what its user brings back. Signatures are cleaned of the blanks that come with copying.
 */
export function paste(signer: string, scheme: Signed['scheme'], give: (text: string) => Promise<string | Omit<Signed, 'scheme'>>): Wallet {
  return walletOf(signerOf(signer), scheme, async text => {
    const back = await give(text)
    const signed = typeof back === 'string' ? { signature: back } : back
    return { ...signed, signature: signed.signature.replace(/\s/g, '') }
  })
}
