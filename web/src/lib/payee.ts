/** Reads an address or payment link as people paste it. */

import type { Asset } from 'coffer-sdk'
import { payee } from 'coffer-sdk/address.ts'
import { linkWarning, noFixedAmount, readLink } from 'coffer-sdk/link.ts'
import { chainsOfAddress, isMweb } from 'coffer-sdk/utxo.ts'
import { cleaned } from './format.ts'
import { chainName, failure, sentence } from './words.ts'

/** What addresses look like, by CAIP-2 namespace. Other text may be a secret, so it is neither repeated nor sent to a node. */
const shapes: Record<string, Pick<RegExp, 'test'>> = {
  bip122: { test: text => isMweb(text) || chainsOfAddress(text).length > 0 },
  eip155: /^(0x)?[\da-f]{40}$/i,
  solana: /^[1-9A-HJ-NP-Za-km-z]{32,44}$/,
  icp: /^([\da-f]{64}|([a-z2-7]{5}-)+[a-z2-7]{1,5}(-[a-z2-7]{7}\.[\da-f]+)?)$/i,
}

/**
 * The CAIP-10 address that a text names for a payout of `amount`, or the problem with it. Both are empty if the text is blank.
 * `whole` says that the payout is a whole balance, such as a claim. `feeOnTop` is set if a payment link names the amount.
 */
export function readPayee(
  input: string,
  asset: Asset,
  amount?: string,
  whole = false,
): { address: string; problem: string; feeOnTop?: true; warning?: string } {
  const text = cleaned(cleaned(input).replace(/[.,;]+$/, ''))
  if (!text) return { address: '', problem: '' }
  try {
    const namespace = asset.caip2.split(':')[0] ?? ''
    const link = readLink(text, asset, amount)
    if (link.namesAmount && whole) return { address: '', problem: sentence(noFixedAmount) }
    const named = link.address.replace(/[\s\p{Cf}]/gu, '')
    const warning = linkWarning(text, asset)
    const last = named.split(':').at(-1) ?? ''
    if (shapes[namespace]?.test(last) !== false)
      return {
        address: payee(namespace === 'icp' ? named.toLowerCase() : named, asset.caip2),
        problem: '',
        ...(link.namesAmount && { feeOnTop: true }),
        ...(warning && { warning: sentence(warning) }),
      }
    const hint = /^(0x)?[\da-f]{64}$/i.test(last)
      ? 'It looks like a transaction ID or a private key. Anyone who sees a key can take its funds.'
      : /^[\w-]+\.[a-z]+$/i.test(last)
        ? 'Names are not resolved, so enter the address itself.'
        : 'Check the network, and copy the whole address again.'
    return { address: '', problem: `This is not an address on ${chainName(asset.chain)}. ${hint}` }
  } catch (error) {
    return { address: '', problem: failure(error) }
  }
}
