import { toDecimal, toUnits } from './amount.js'
import { CofferError } from './codes.js'
import type { Asset } from './coins.js'
import { isHrp, utxoChains, utxoOf } from './utxo.js'

/** Why a payee who needs a memo cannot be paid. */
const noMemo =
  'Coffer cannot attach a memo or destination tag to a payout. If the recipient needs one, as some exchanges do, ' +
  'pay your own wallet and forward the coins from there'

const refuse = (why: string): never => {
  throw new CofferError('MALFORMED', `the payment link ${why}`)
}

const plainly = 'ask the recipient for a plain address'
const shown = (text: string): string => JSON.stringify(text.slice(0, 50))

/** What a link asks for. `units` is an amount of the chain's native coin, or of the token `mint`, in base units. */
interface Asked {
  address: string
  units: bigint | undefined
  mint?: string | undefined
}

function single(fields: URLSearchParams, name: string): string | undefined {
  const values = [...fields].flatMap(([key, value]) => (key.toLowerCase() === name ? [value] : []))
  if (values.length > 1 || values[0] === '') refuse(`must have exactly one value for ${name}: ${plainly}`)
  return values[0]
}

function allow(fields: URLSearchParams, known: RegExp): void {
  for (const [key] of fields) if (!known.test(key)) refuse(`has the unsupported field ${shown(key)}: ${plainly}`)
}

function unitsOf(text: string | undefined, decimals: number): bigint | undefined {
  try {
    return text === undefined ? undefined : toUnits(text, decimals)
  } catch {
    return refuse(`has an invalid amount: ${plainly}`)
  }
}

/** BIP-21. Fields whose names start with "req-" must not be ignored. */
function bip21(address: string, fields: URLSearchParams): Asked {
  if (!address) refuse(`contains no on-chain address: ${plainly}`)
  allow(fields, /^(?!req-)/i)
  for (const [key, other] of fields)
    if (isHrp(key) && other.toLowerCase() !== address.toLowerCase()) refuse('contains two addresses: enter only the one that you mean')
  return { address, units: unitsOf(single(fields, 'amount'), 8) }
}

/** ERC-681. In a link that calls a contract, the first address is the contract's, and coins sent there are lost. */
function ethereum(target: string, fields: URLSearchParams, asset: Asset): Asked {
  const [, address = '', chain] =
    /^(?:pay-)?([^@/]*)(?:@(\d+|0x[\da-f]+))?$/i.exec(target) ?? refuse(`calls a contract or names an invalid chain: ${plainly}`)
  if (chain && `eip155:${BigInt(chain)}` !== asset.caip2) refuse(`is for chain ${BigInt(chain)}, but the address must be on ${asset.caip2}`)
  allow(fields, /^(value|gas|gaslimit|gasprice|label|message)$/i)
  const value = single(fields, 'value')
  const [, mantissa = value, exponent = 0] = /^(.*)e(\d\d?)$/i.exec(value ?? '') ?? []
  return { address, units: unitsOf(mantissa, Number(exponent)) }
}

/** Solana Pay. */
function solana(address: string, fields: URLSearchParams, asset: Asset): Asked {
  if (/^https?(:|%3a)/i.test(address)) refuse(`is a transaction request and contains no address: ${plainly}`)
  for (const [key] of fields)
    if (/^(memo|reference)$/i.test(key))
      refuse(`needs a ${key.toLowerCase()}, without which the recipient may not recognize the payment. ${noMemo}`)
  allow(fields, /^(amount|spl-token|label|message)$/i)
  const mint = single(fields, 'spl-token')
  if (mint !== undefined && mint !== asset.token) refuse(`asks for the token with the mint ${shown(mint)}, not for ${asset.symbol}`)
  return { address, mint, units: unitsOf(single(fields, 'amount'), mint ? asset.decimals : 9) }
}

interface Scheme {
  network: string
  namespace: string
  coin: string
  read(target: string, fields: URLSearchParams, asset: Asset): Asked
}

const schemes: Record<string, Scheme> = {
  ...Object.fromEntries(utxoChains.map(c => [c.linkScheme, { network: c.title, namespace: 'bip122:', coin: c.symbol, read: bip21 }])),
  ethereum: { network: 'Ethereum', namespace: 'eip155:', coin: 'ETH', read: ethereum },
  solana: { network: 'Solana', namespace: 'solana:', coin: 'SOL', read: solana },
}

/**
 * The address in a bitcoin:, litecoin:, ethereum: or solana: payment link, after checking that the link asks for this asset and amount.
 * `amount` is in whole coins or "max", and undefined where the request names none. Any other text is returned unchanged.
 */
export function linkedAddress(typed: string, asset: Asset | undefined, amount?: string): string {
  return readLink(typed, asset, amount).address
}

/** The warning for an ethereum: link without a chain ID that is paid on another network than Ethereum. It is empty otherwise. */
export const linkWarning = (typed: string, asset: Asset | undefined): string =>
  asset && asset.chain !== 'eth' && /^\s*ethereum:[^@?]*(\?|$)/i.test(typed)
    ? 'the payment link names no network, and this payout is not on Ethereum: confirm the network with the recipient'
    : ''

/** Why a link with an amount cannot receive a claim, a refund or seized collateral. */
export const noFixedAmount =
  'the payment link asks for an amount, but this payout is a balance minus the network fee: use the plain address'

/** Like `linkedAddress`, and says whether the link names an amount. Its recipient expects all of that, so the fee must be added. */
export function readLink(typed: string, asset: Asset | undefined, amount?: string): { address: string; namesAmount: boolean } {
  const [, prefix = '', target = '', query = ''] = /^([a-z]+):(?:\/\/)?([^?:]*|https?:[^?]*)(?:\?([^#]*).*)?$/is.exec(typed.trim()) ?? []
  const scheme = prefix.toLowerCase()
  if (!Object.hasOwn(schemes, scheme)) return { address: typed, namesAmount: false }
  const { network, namespace, coin, read } = schemes[scheme]!
  if (!asset) return refuse(`does not specify a network: use a CAIP-10 ID such as ${namespace}…:ADDRESS`)
  const utxo = utxoOf(asset.caip2)
  if (!asset.caip2.startsWith(namespace) || (utxo && utxo.linkScheme !== scheme))
    refuse(`is for a payment on ${network}, but the address must be on ${utxo?.title ?? asset.caip2}`)
  const { address, units, mint } = read(target, new URLSearchParams(query), asset)
  if (units === undefined || amount === undefined) return { address, namesAmount: Boolean(units) }
  if (asset.token && !mint) refuse(`asks for ${coin}, not for ${asset.symbol}: use the plain address if you mean to send ${asset.symbol}`)
  if (amount === 'max' || units !== toUnits(amount, asset.decimals))
    refuse(
      `asks for ${toDecimal(units, asset.decimals)} ${asset.symbol}, but you entered a different amount: enter that amount, or use the plain address`,
    )
  return { address, namesAmount: true }
}
