import { CofferError } from './codes.js'

/** Converts a decimal number to base units: "4000.5" with 6 decimals is 4000500000n. */
export function toUnits(text: string, decimals: number): bigint {
  const [, whole = '', , fraction = ''] = /^(\d+)(\.(\d*))?$/.exec(text.trim()) ?? []
  const digits = fraction.replace(/0+$/, '')
  if (whole === '' || whole.length > 39)
    throw new CofferError(
      'MALFORMED',
      `${JSON.stringify(text.slice(0, 50))} is not a valid amount: write it like 4000.5, without separators`,
    )
  if (digits.length > decimals)
    throw new CofferError('MALFORMED', `${text.trim()} has ${digits.length} decimal places, but at most ${decimals} are allowed`)
  return BigInt(whole + digits.padEnd(decimals, '0'))
}

/** Formats base units as a decimal number. Trailing zeros are kept only with `all`, as signed messages require. */
export function toDecimal(units: bigint | string, decimals: number, all = false): string {
  const n = BigInt(units)
  const digits = (n < 0n ? -n : n).toString().padStart(decimals + 1, '0')
  const whole = digits.slice(0, digits.length - decimals)
  const fraction = digits.slice(digits.length - decimals)
  const shown = all ? `${whole}.${fraction}` : `${whole}.${fraction}`.replace(/\.?0*$/, '')
  return (n < 0n ? '-' : '') + shown
}

/** Formats a health factor in WAD with two decimals. It rounds half up, but down below 1, so 0.996 is not 1.00. */
export function shownFactor(factor: bigint): string {
  const cent = 10n ** 16n
  const cents = factor < 10n ** 18n ? factor / cent : (factor + cent / 2n) / cent
  return toDecimal(cents, 2, true)
}
