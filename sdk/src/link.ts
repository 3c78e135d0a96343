import { toUnits } from './amount.js'
import { CofferError } from './codes.js'
import type { Asset } from './coins.js'

/** Why a payee who needs a memo cannot be paid. */
const noMemo =
  'Coffer cannot attach a memo or destination tag to a payout. If the recipient needs one, as some exchanges do, ' +
  'pay your own wallet and forward the coins from there'

const refuse = (why: string): never => {
  throw new CofferError('MALFORMED', `the payment link ${why}`)
}

/**
 * The address in a Solana Pay link, after checking that the link asks for this asset and amount. `amount` is in whole coins or
 * "max", and undefined where the request names none. Any other text is returned unchanged.
 */
export function linkedAddress(typed: string, asset: Asset | undefined, amount?: string): string {
  const [, target, query = ''] = /^solana:(?:\/\/)?([^?:]*|https?:[^?]*)(?:\?([^#]*).*)?$/is.exec(typed.trim()) ?? []
  if (target === undefined) return typed
  if (/^https?(:|%3a)/i.test(target)) refuse('is a transaction request and contains no address: ask the recipient for an address')
  if (!asset) return refuse('does not specify a network: use a CAIP-10 ID such as solana:…:ADDRESS')
  if (!asset.caip2.startsWith('solana:')) refuse(`is for a payment on Solana, but the address must be on ${asset.caip2}`)
  const fields = new URLSearchParams(query)
  for (const [key, value] of fields) {
    const name = key.toLowerCase()
    if (name === 'label' || name === 'message') continue
    if (name === 'memo' || name === 'reference')
      refuse(`needs a ${name}, without which the recipient may not recognize the payment. ${noMemo}`)
    if (key !== 'amount' && key !== 'spl-token')
      refuse(`has the unsupported field ${JSON.stringify(key.slice(0, 40))}: ask the recipient for a plain address`)
    if (value === '' || fields.getAll(key).length !== 1)
      refuse(`must have exactly one value for ${key}: ask the recipient for a plain address`)
  }
  const [mint, asked] = [fields.get('spl-token'), fields.get('amount')]
  if (mint !== null && mint !== asset.token)
    refuse(`asks for the token with the mint ${JSON.stringify(mint.slice(0, 50))}, not for ${asset.symbol}`)
  if (asked === null || amount === undefined) return target
  if (mint === null && asset.token)
    refuse(`asks for SOL, not for ${asset.symbol}: use the plain address if you mean to send ${asset.symbol}`)
  if (amount === 'max' || toUnits(asked, asset.decimals) !== toUnits(amount, asset.decimals))
    refuse(
      `asks for ${asked.slice(0, 50)} ${asset.symbol}, but you entered a different amount: enter that amount, or use the plain address`,
    )
  return target
}
