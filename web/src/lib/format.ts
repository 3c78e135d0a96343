/** Numbers as people read them. Commas separate thousands, and U+00A0 keeps a unit on the line of its number. */

export const nbsp = '\u00a0'

/** The last digit is rounded against the user: up for what they pay, and down for what they receive. */
export type Round = 'up' | 'down'

export const thousands = (digits: string) => digits.replace(/\B(?=(\d{3})+$)/g, ',')

/** Decimal text with exactly so many digits after the point: `fixed("12000.318", 2, "down")` is 12,000.31. */
export function fixed(text: string, digits: number, round: Round = 'down'): string {
  const [, sign = '', whole = '0', fraction = ''] = /^(-?)(\d+)\.?(\d*)$/.exec(text) ?? []
  const over = /[1-9]/.test(fraction.slice(digits))
  const kept = BigInt(whole + fraction.slice(0, digits).padEnd(digits, '0')) + (over && round === 'up' ? 1n : 0n)
  const out = kept.toString().padStart(digits + 1, '0')
  return (sign && kept > 0n ? '−' : '') + thousands(out.slice(0, out.length - digits)) + (digits ? `.${out.slice(-digits)}` : '')
}

export interface Coin {
  symbol: string
  decimals: number
  /** The asset's id, under the name that the API gives it in each kind of object. */
  id?: string | number
  pool?: string | boolean
  asset?: string
  chain?: string
}

/** The symbol that wallets show. The ledger calls ckUSDC "USDC", because it is priced as USDC. A node may have written it. */
export const ticker = (of: Coin) => ([of.id, of.pool, of.asset].includes('usdc.icp') ? 'ckUSDC' : short(String(of.symbol)))

/** An amount without its symbol: `12,000`, `12,000.31`, `0.5`. A tiny amount is never shown as zero. */
export function amount(text: string, of: Coin, round: Round = 'down'): string {
  const money = of.decimals <= 6
  const fraction = text.split('.')[1] ?? ''
  const first = /^-?0*(\.|$)/.test(text) ? fraction.search(/[1-9]/) + 1 : 0
  const out = fixed(text, Math.min(of.decimals, Math.max(money ? 2 : 8, first)), round)
  if (!out.includes('.')) return out
  const short = out.replace(/\.?0+$/, '')
  // Cents always have two digits.
  return money && /\.\d$/.test(short) ? `${short}0` : short
}

/** An amount for a table: five digits, unless it is below one coin. */
export function rough(text: string, of: Coin): string {
  const [whole = '', fraction = ''] = text.split('.')
  const digits = Math.max(5 - whole.length, 0)
  return amount(/^0*$/.test(whole) ? text : `${whole}.${fraction.slice(0, digits)}`, of)
}

export const coins = (text: string, of: Coin, round: Round = 'down') => `${amount(text, of, round)}${nbsp}${ticker(of)}`
/** An amount that the user must send or sign: every digit, and no separators. */
export const exact = (text: string, of: Coin) => `${text}${nbsp}${ticker(of)}`
/** A value for an input field: rounded down like `amount`, but without separators. */
export const editable = (text: string, of: Coin) => amount(text, of).replaceAll(',', '')

/** Like `fixed`, but a positive value that would round to zero is shown as "less than" the smallest step. */
function figure(text: string, digits: number, round: Round, prefix = ''): string {
  const out = fixed(text, digits, round)
  return Number(text) > 0 && !/[1-9]/.test(out) ? `<${prefix}${fixed(text, digits, 'up')}` : prefix + out
}

export const usd = (text: string, round: Round = 'down') => figure(text, 2, round, '$')

/** The price of one coin, with cents and at least four significant digits. Zeros after the cents are left out. */
export function price(text: string, round: Round = 'down'): string {
  const [whole = '', fraction = ''] = text.split('.')
  const places = Number(whole) > 0 ? 4 - whole.length : 4 + fraction.search(/[1-9]/)
  return `$${fixed(text, Math.max(places, 2), round).replace(/(\.\d\d+?)0+$/, '$1')}`
}

/** A fraction as a percentage: "0.0518" is 5.18%. */
export function percent(text: string, round: Round = 'down', digits = 2): string {
  const [whole = '0', fraction = ''] = text.split('.')
  const moved = `${whole}${fraction.slice(0, 2).padEnd(2, '0')}`.replace(/^(-?)0+(?=\d)/, '$1')
  return `${figure(`${moved}.${fraction.slice(2)}`, digits, round)}%`
}

/** Basis points: 7500 is 75%. */
export const bps = (n: number | bigint, round: Round = 'up') => percent((Number(n) / 10_000).toFixed(4), round).replace('.00%', '%')

/** Formats a health factor in WAD as nodes do. It rounds half up, but down below 1, so 0.996 is not 1.00. */
export function health(wad: bigint): string {
  const one = 10n ** 18n
  const cents = (wad < one ? wad : wad + one / 200n) / 10n ** 16n
  return `${thousands(String(cents / 100n))}.${String(cents % 100n).padStart(2, '0')}`
}

/** A shortened address or ID for lists. Pages on which the user signs or pays show it in full. */
export const short = (text: string) => (text.length > 16 ? `${text.slice(0, 6)}…${text.slice(-4)}` : text)

/** The last part of a CAIP-10 name: the address as its chain writes it. */
export const bare = (caip10: string) => caip10.split(':').slice(2).join(':') || caip10

const clockFormat = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' })
const secondsFormat = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', second: '2-digit' })
const dayFormat = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })
type Time = string | number | Date
export const clock = (time: Time) => clockFormat.format(new Date(time))
export const seconds = (time: Time) => secondsFormat.format(new Date(time))
/** A date, with its year unless that is the current one. */
export function day(time: Time): string {
  const date = new Date(time)
  return dayFormat.format(date) + (date.getFullYear() === new Date().getFullYear() ? '' : ` ${date.getFullYear()}`)
}
/** The time of day, preceded by the date unless that is today. */
export const when = (time: Time) =>
  new Date(time).toDateString() === new Date().toDateString() ? clock(time) : `${day(time)}, ${clock(time)}`

/** A length of time in its largest fitting unit. */
export function span(millis: number): string {
  const s = Math.max(millis, 0) / 1000
  if (s < 60) return `${Math.floor(s)}${nbsp}s`
  if (s < 3600) return `${Math.floor(s / 60)}${nbsp}min`
  if (s < 2 * 86400) return `${Math.floor(s / 3600)}${nbsp}h`
  return `${Math.floor(s / 86400)}${nbsp}days`
}

/** Removes the spaces, quotation marks and invisible characters that come with copied text. */
export const cleaned = (text: string) => text.replace(/^[\s\p{Cf}\p{Pi}\p{Pf}"'`„]+|[\s\p{Cf}\p{Pi}\p{Pf}"'`]+$/gu, '')

/** A comma before exactly three digits is a thousands separator in some countries and a decimal mark in others. */
const ambiguous = /^[1-9]\d*,\d{3}$/

/** Digits in groups of three, or in the Indian groups of two and three, with a decimal mark that differs from the separator. */
const grouped = /^([1-9]\d{0,2}([.,\s'’_])(?:(?:\d{3}\2)*|(?:\d{2}\2)+)\d{3})(?:(?!\2)[.,](\d*))?$/

/** Units below one coin, with the number of decimal places by which they are smaller. */
const subunits: [symbol: string, name: RegExp, places: number][] = [
  ['BTC', /^sat(oshi)?s?$/, 8],
  ['LTC', /^litoshis?$/, 8],
  ['ETH', /^gwei$/, 9],
  ['ETH', /^wei$/, 18],
]

/** Reads an amount as the command line does. With a coin, its symbol or a smaller unit may stand beside the number. */
function parsed(input: string, of: Coin | number): { value?: string; problem?: string } {
  const coin = typeof of === 'number' ? undefined : of
  const decimals = coin?.decimals ?? Number(of)
  const text = cleaned(input).replace('₿', 'BTC').replace('Ł', 'LTC')
  if (text === '') return {}
  const noNumber = { problem: 'Enter a number such as 10000.50, with a period as the decimal point.' }
  const [, before = '', number = '', after = ''] = /^([a-z$€£¥]*)\s*([\d.,](?:[\d.,\s'’_]*[\d.,])?)\s*([a-z$€£¥]*)$/i.exec(text) ?? []
  const unit = (before + after).toLowerCase()
  let shift = 0
  if (unit && !(coin && [coin.symbol, ticker(coin)].some(name => name.toLowerCase() === unit))) {
    shift = subunits.find(([symbol, name]) => symbol === coin?.symbol && name.test(unit))?.[2] ?? 0
    if (!shift) return coin ? { problem: `Enter the amount in ${ticker(coin)}, as a number such as 10000.50.` } : noNumber
  }
  if (ambiguous.test(number))
    return {
      problem: `The comma in ${number} is ambiguous. Enter ${number.replace(',', '')}, or use a period if you mean a decimal point.`,
    }
  const groups = grouped.exec(number)
  const plain = /^(\d*)(?:[.,](\d*))?$/.exec(number)
  const [whole = '', fraction = ''] = plain ? plain.slice(1) : groups ? [groups[1]?.replace(/\D/g, ''), groups[3]] : []
  if (!(whole || fraction) || whole.length > 30 || number.startsWith(',')) return noNumber
  if (fraction.replace(/0+$/, '').length > decimals - shift) return { problem: `Enter at most ${decimals - shift} decimal places.` }
  const digits = whole.padStart(shift + 1, '0')
  const point = digits.length - shift
  const rest = digits.slice(point) + fraction
  return { value: digits.slice(0, point) + (rest && `.${rest}`) }
}

/** A typed or pasted amount of a coin, or with so many decimals, as plain decimal text. If it is undefined, `mistyped` says why. */
export const typed = (text: string, of: Coin | number): string | undefined => parsed(text, of).value

/** Why `typed` rejects the input, as a sentence. Empty if the input is valid or blank. */
export const mistyped = (text: string, of: Coin | number): string => parsed(text, of).problem ?? ''

/** A note for input such as 12.000, which is valid but may be meant as thousands. Empty for other input. */
export function misread(input: string): string {
  const [text] = /(?<![\d.,])[1-9]\d{0,2}\.\d\d0(?![\d.,])/.exec(input) ?? []
  return text ? `${text} is read as ${Number(text)}. If you mean ${text.replace('.', '')}, leave out the period.` : ''
}
