import { toUnits } from './amount.js'
import { CofferError } from './codes.js'
import type { Asset } from './coins.js'

/** Why a payee who needs a memo cannot be paid. */
const noMemo =
  'Coffer cannot attach a memo or destination tag to a payout. If the payee needs one, as some exchanges do, ' +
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
  if (/^https?(:|%3a)/i.test(target)) refuse('asks a server for a transaction and names no payee: ask the payee for an address')
  if (!asset) return refuse('does not say which network is meant: write the chain and the address, like solana:…:ADDRESS')
  if (!asset.caip2.startsWith('solana:')) refuse(`is for a payment on Solana, and here the address must be on ${asset.caip2}`)
  const fields = new URLSearchParams(query)
  for (const [key, value] of fields) {
    const name = key.toLowerCase()
    if (name === 'label' || name === 'message') continue
    if (name === 'memo' || name === 'reference') refuse(`needs a ${name}, without which the payee may not recognize the payment. ${noMemo}`)
    if (key !== 'amount' && key !== 'spl-token')
      refuse(`has the field ${JSON.stringify(key.slice(0, 40))}, which is not known here: ask the payee for a plain address`)
    if (value === '' || fields.getAll(key).length !== 1) refuse(`must have exactly one value for ${key}: ask the payee for a plain address`)
  }
  const [mint, asked] = [fields.get('spl-token'), fields.get('amount')]
  if (mint !== null && mint !== asset.token)
    refuse(`asks for the token with the mint ${JSON.stringify(mint.slice(0, 50))}, not for ${asset.symbol}`)
  if (asked === null || amount === undefined) return target
  if (mint === null && asset.token) refuse(`asks for SOL, not for ${asset.symbol}: take the address alone if that is meant`)
  if (amount === 'max' || toUnits(asked, asset.decimals) !== toUnits(amount, asset.decimals))
    refuse(`asks for ${asked.slice(0, 50)} ${asset.symbol}, and another amount was typed: type that one, or take the address alone`)
  return target
}
