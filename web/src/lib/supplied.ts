import { toDecimal, toUnits } from 'coffer-sdk'
import { type Coin, coins } from './format.ts'

/**
 * A supplied balance for reading, as decimal text. Converting a deposit to shares and back can lose a base unit or two, so a balance
 * just below a round number becomes that number. The command line follows the same rule.
 */
export function supplied(text: string, of: Coin): string {
  const units = toUnits(text, of.decimals)
  const missing = 100n - (units % 100n)
  return units >= 1000n && missing <= 3n ? toDecimal(units + missing, of.decimals) : text
}
export const balance = (text: string, of: Coin) => coins(supplied(text, of), of)
