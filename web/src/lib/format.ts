/** Numbers as people read them. U+00A0 stands between thousands and before a unit, so neither breaks a line. */

export const nbsp = '\u00a0'

/** The last digit shown is rounded to the reader's disadvantage: what he pays up, what he gets down. */
export type Round = 'up' | 'down'

export const thousands = (digits: string) => digits.replace(/\B(?=(\d{3})+$)/g, nbsp)

/** Decimal text with exactly so many digits after the point: `fixed("12000.318", 2, "down")` is 12 000.31. */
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
}

/** An amount without its symbol: `12 000`, `12 000.31`, `0.5`. Small change is never shown as nothing. */
export function amount(text: string, of: Coin, round: Round = 'down'): string {
  const money = of.decimals <= 6
  const fraction = text.split('.')[1] ?? ''
  const first = /^-?0*(\.|$)/.test(text) ? fraction.search(/[1-9]/) + 1 : 0
  const out = fixed(text, Math.min(of.decimals, Math.max(money ? 2 : 8, first)), round)
  if (!out.includes('.')) return out
  const short = out.replace(/\.?0+$/, '')
  // Dollars and cents, not dollars and dimes.
  return money && /\.\d$/.test(short) ? `${short}0` : short
}

/** An amount beside others in a table: five digits, unless it is small change. */
export function rough(text: string, of: Coin): string {
  const [whole = '', fraction = ''] = text.split('.')
  const digits = Math.max(5 - whole.length, 0)
  return amount(/^0*$/.test(whole) ? text : `${whole}.${fraction.slice(0, digits)}`, of)
}

export const coins = (text: string, of: Coin, round: Round = 'down') => `${amount(text, of, round)}${nbsp}${of.symbol}`
export const usd = (text: string, round: Round = 'down') => `${fixed(text, 2, round)}${nbsp}USD`
export const price = (text: string, round: Round = 'down') => fixed(text, /^0\./.test(text) ? 4 : 2, round)

/** A part of one as per cent: "0.0518" is 5.18 %. */
export function percent(text: string, round: Round = 'down', digits = 2): string {
  const [whole = '0', fraction = ''] = text.split('.')
  const moved = `${whole}${fraction.slice(0, 2).padEnd(2, '0')}`.replace(/^(-?)0+(?=\d)/, '$1')
  return `${fixed(`${moved}.${fraction.slice(2)}`, digits, round)}${nbsp}%`
}

/** Basis points: 7500 is 75 %. */
export const bps = (n: number | bigint, round: Round = 'up') =>
  percent((Number(n) / 10_000).toFixed(4), round).replace(/\.00(?=\u00a0)/, '')

/** A health factor of 18 decimals as the node shows it: half up, but below 1 cut off. 0.996 is never 1.00. */
export function health(wad: bigint): string {
  const one = 10n ** 18n
  const cents = (wad < one ? wad : wad + one / 200n) / 10n ** 16n
  return `${thousands(String(cents / 100n))}.${String(cents % 100n).padStart(2, '0')}`
}

/** An address or id for lists. Where something is signed or paid it stands whole. */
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
/** The hour of what is of today, else the day. */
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

/** What somebody typed as a number, as decimal text without the spaces that we show. Undefined: no such amount. */
export function typed(text: string, decimals: number): string | undefined {
  const clean = text.replace(/[\s\u00a0\u202f']/g, '').replace(/^(\d+),(\d{1,2})$/, '$1.$2')
  const [, whole = '', fraction = ''] = /^(\d{0,30})\.?(\d*)$/.exec(clean) ?? []
  if (!(whole || fraction) || fraction.replace(/0+$/, '').length > decimals) return undefined
  return `${whole || '0'}${fraction && `.${fraction}`}`
}
