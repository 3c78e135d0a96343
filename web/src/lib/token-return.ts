/** The return of an unlisted token. Anybody can deploy a token, so nothing that its contract reports is trusted. */
import { type Asset, toDecimal, toUnits } from 'coffer-sdk'
import { payee } from 'coffer-sdk/address.ts'
import { bare, cleaned, coins, short, thousands } from './format.ts'
import type { Schemas } from './types.ts'
import { onNetwork, refusal } from './words.ts'

/** The checksummed contract that a text names on an asset's network, or the problem with it. Both are empty if the text is blank. */
export function readContract(input: string, on: Asset): { contract: string; problem: string } {
  const text = cleaned(input)
  if (!text) return { contract: '', problem: '' }
  try {
    return { contract: bare(payee(text, on.caip2)), problem: '' }
  } catch {
    return { contract: '', problem: 'This is not a valid contract address. Copy it again from your wallet or a block explorer.' }
  }
}

const wholeNumber = /^\d{1,78}$/

/** The balance that a token reports, in base units. */
export const heldUnits = ({ units = '' }: Schemas['TokenBalance']) => (wholeNumber.test(units) ? BigInt(units) : undefined)

/** What a token claims that so many base units are. Its symbol is left out unless it is too plain to be a link or an instruction. */
export function claimed(units: bigint, { symbol = '', decimals }: Schemas['TokenBalance']): string {
  const name = /^[A-Za-z0-9]{1,12}$/.test(symbol) ? `“${symbol}”` : 'tokens'
  if (decimals === undefined || !Number.isInteger(decimals) || decimals < 0 || decimals > 36) return ''
  return `The contract calls this ${toDecimal(units, decimals)} ${name}. That is unverified, and any token can imitate another.`
}

/** The base units to return, or the problem with them. `held` is undefined if the node cannot read the balance. */
export function readUnits(input: string, held: bigint | undefined): { units: bigint; problem: string } {
  const text = cleaned(input)
  const refuse = (problem: string) => ({ units: 0n, problem })
  if (!text) return refuse('')
  if (!wholeNumber.test(text) || BigInt(text) === 0n) return refuse('Enter a whole number of base units above zero, without separators.')
  const units = BigInt(text)
  if (held !== undefined && units > held) return refuse(`The address holds only ${thousands(String(held))} base units.`)
  return units < 2n ** 128n ? { units, problem: '' } : refuse('This is more than one return can send. Enter a smaller amount.')
}

/** Why the account cannot pay a fee, as a sentence. It is empty if it can. */
export function feeProblem(quoted: Schemas['ReturnFee']): string {
  const { fee, supplied, decimals, unknown } = quoted
  if (fee === undefined) return `The fee cannot be estimated now. ${unknown ? refusal(unknown) : ''}`.trim()
  if (toUnits(supplied, decimals) >= toUnits(fee, decimals)) return ''
  const [needed, has] = [coins(fee, quoted, 'up') + onNetwork(quoted), coins(supplied, quoted)]
  return `The fee of ${needed} is paid from this account’s supply, which is only ${has}. Supply more first.`
}

/** A return's amount and token, for lists. */
export const returned = ({ units, token }: Pick<Schemas['TokenReturn'], 'units' | 'token'>) =>
  `${wholeNumber.test(units) ? thousands(units) : 'unknown'} base units of the token ${short(token)}`

/** How a return has ended, in a few words and as advice. */
export const results: Record<string, { state: string; advice: string }> = {
  sent: { state: 'Returned', advice: 'The token reported the transfer.' },
  unconfirmed: {
    state: 'Sent, but not confirmed by the token',
    advice: 'The transaction succeeded, but the token did not report this transfer. Check the recipient’s balance before you try again.',
  },
  reverted: {
    state: 'Rejected by the token',
    advice: 'The token’s contract rejected the transfer or used up its gas. Another attempt can cost another fee.',
  },
  cancelled: {
    state: 'Canceled',
    advice: 'The transaction was not mined in time, so the token was not moved. Another attempt can cost another fee.',
  },
}

/** The contract of the unlisted ERC-20 token whose arrival an activity reports. The activity's ID ends with the address and the contract. */
export const unlistedToken = (a: Schemas['Activity']) =>
  a.state === 'SEEN' ? /:(0x[\da-f]{40}):(0x[\da-f]{40})$/i.exec(a.id)?.[2] : undefined

/** Whether the token of an arrival has been returned since, on the same network. A node goes on reporting the arrival afterwards. */
export const wasReturned = (arrival: Schemas['Activity'], all: Schemas['Activity'][]) =>
  all.some(
    ({ tokenReturn: r, time }) =>
      r?.result === 'sent' &&
      r.chain === arrival.chain &&
      arrival.id.endsWith(`:${r.address}:${r.token}`) &&
      Date.parse(time) >= Date.parse(arrival.time),
  )
