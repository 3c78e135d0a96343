import { signerOf } from '../address.js'
import type { Signed } from '../index.js'
import { inferScheme, usualScheme } from '../scheme.js'
import { type Wallet, walletOf } from './wallet.js'

/**
 * Creates a wallet for an external signer, such as a device or a terminal. `give` shows the message, which must be
 * signed exactly and without a final newline, and resolves to the pasted signature. Whitespace is removed from it.
 * If `scheme` is undefined, it is inferred from the address and each signature.
 */
export function paste(
  signer: string,
  scheme: Signed['scheme'] | undefined,
  give: (text: string) => Promise<string | Omit<Signed, 'scheme'>>,
): Wallet {
  const id = signerOf(signer)
  return walletOf(id, scheme ?? usualScheme(id), async text => {
    const back = await give(text)
    const signed = typeof back === 'string' ? { signature: back } : back
    const cleaned = { ...signed, signature: signed.signature.replace(/\s/g, '') }
    return scheme ? cleaned : inferScheme(id, text, cleaned)
  })
}
