/** The sentences that every page needs. Those about payouts and deposits are in states.ts, which is loaded later. */

import { type Asset, CofferError, type Prepared, wordsOf } from 'coffer-sdk'
import { utxoChains } from 'coffer-sdk/utxo.ts'
import { type Coin, ticker } from './format.ts'

/** The cluster's assets. They are set once the page has connected. */
export const listing = { assets: [] as Asset[] }

/**
 * Titles by chain name or CAIP-2 ID. They tell users where to send coins, so they follow from the verified name and ID of a chain and
 * are never taken from a single node.
 */
const titles = new Map([
  ...utxoChains.map(({ name, title }) => [name, title] as const),
  ['eth', 'Ethereum'],
  ['sol', 'Solana'],
  ['icp', 'the Internet Computer'],
  ['eip155:10', 'OP Mainnet'],
  ['eip155:8453', 'Base'],
  ['eip155:42161', 'Arbitrum One'],
  ['eip155:84532', 'Base Sepolia'],
  ['eip155:421614', 'Arbitrum Sepolia'],
  ['eip155:11155420', 'OP Sepolia'],
])
/** The ledger limits a name to 24 characters, which leaves no room for an address. */
export const chainName = (chain: string) =>
  titles.get(chain) ??
  titles.get(listing.assets.find(a => a.chain === chain)?.caip2 ?? '') ??
  chain.slice(0, 24).replace(/^./, c => c.toUpperCase())

const listed = (coin: Coin) => listing.assets.find(a => [coin.id, coin.pool, coin.asset].includes(a.id))

/** The words that follow an amount which is to be sent, such as " on Base". */
export function onNetwork(coin: Coin): string {
  const chain = coin.chain ?? listed(coin)?.chain
  return chain ? ` on ${chainName(chain)}` : ''
}

/** What must follow a symbol to tell its asset from the others, such as " on Base". It is empty if no other asset has the symbol. */
export function which(coin: Coin): string {
  const own = listed(coin)
  const twins = listing.assets.filter(a => own && a !== own && ticker(a) === ticker(own))
  return twins.some(a => a.chain === own?.chain) ? ` (${own?.id})` : twins.length > 0 ? onNetwork(coin) : ''
}

/** A coin in a list of choices: with its chain where another coin has the same symbol, or with its ID if the chain is the same too. */
export function choice(coin: Coin & { chain: string }, all: Coin[]): string {
  const same = all.filter(o => ticker(o) === ticker(coin))
  if (same.length < 2) return ticker(coin)
  const chain = coin.chain === 'icp' ? 'ICP' : chainName(coin.chain)
  return `${coin.symbol} (${same.filter(o => o.chain === coin.chain).length > 1 ? coin.id : chain})`
}

/** Set on a testnet, which mines the required blocks automatically and all at once. */
export const pace = { quick: false }

export const count = (n: number, noun: string) => `${n.toLocaleString('en-US')} ${noun}${n === 1 ? '' : 's'}`

export const sentence = (text: string) => {
  // A node's URL keeps its lowercase letters.
  const first = /^https?:/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1)
  return /[.!?]$/.test(first) ? first : `${first}.`
}

/** Components that show an address to pay replace this function, through `hideNodeText`. */
export const screen = { showsAddress: () => false }

/**
 * A node's free text as a sentence. A dishonest node could ask for coins in it, so it is empty while the page shows an address to
 * pay. Elsewhere, the addresses in it are shortened.
 */
export function fromNode(text: string | undefined, format = sentence): string {
  if (!text || screen.showsAddress()) return ''
  const line = plain(
    String(text)
      .replace(/[ \t\r\n]+/g, ' ')
      .trim(),
  )
  return format(line.replace(/[a-z\d]{25,}|(\w{5}-){4}[\w-]+/gi, long => `${long.slice(0, 8)}…${long.slice(-4)}`))
}

/** Explanations of rejection codes for users. */
const refusals: Record<string, string> = {
  NO_LIQUIDITY: 'The pool does not have enough available liquidity.',
  MIN_COLLATERAL: 'Collateral worth the minimum loan must remain. Withdraw less, or repay your debt in full first.',
  MAX_LTV: 'This amount would exceed the loan-to-value limit of your collateral.',
  HEALTH_FACTOR: 'This would bring your health factor below 1, where you can be liquidated.',
  NO_COLLATERAL: 'This account has no collateral yet.',
  BELOW_MIN: 'The amount is below the minimum, or too small to cover the fee.',
  INSUFFICIENT_BALANCE: 'The amount exceeds your balance.',
  BORROW_CAP: 'This amount would exceed the pool’s borrow cap.',
  OUTFLOW_CAP: 'The limit on payouts has been reached. Try a smaller amount, or try again later.',
  PRICE_STALE: 'The oracle price is out of date. Try again after the next price update.',
  PRICE_SUSPECT: 'The oracle price moved sharply and has not been confirmed yet.',
  BORROW_DISABLED: 'The members have voted to disable borrowing. You can still repay and withdraw.',
  DESTINATION_REFUSED: 'Coffer cannot pay to this address. Check the address and its network.',
  BAD_SIGNATURE: 'The signature does not match the message and its signer. The request was not executed.',
  FEE_DOUBTFUL: 'The network fee could exceed 5% of the amount. Use a larger amount, or try again later.',
  CATCHING_UP: 'Coffer is catching up after an outage. Try again in a moment.',
  NO_ANSWER: 'The nodes are not responding.',
  NO_KEYS: 'The members are generating the cluster’s keys. This takes a few minutes.',
  NO_LEADER: 'The members are electing a leader. Try again in a moment.',
  UNAVAILABLE: 'The node is temporarily unavailable. Try again later.',
  FAR_NONCE:
    'An earlier signed request blocks this account’s payments in this browser. Wait a day until it has expired, check with another ' +
    'operator that it was not paid, and then remove “coffer.payments” from this site’s local storage.',
}

/** The codes with several causes, which only the node's own sentence tells apart. */
const ambiguous = ['BAD_SIGNATURE', 'UNAVAILABLE']

/** The explanation of a code, followed by the node's sentence about the limit that applies, if it sent one. */
export function refusal(code: string, accepted?: string): string {
  const why = refusals[code] ?? sentence(wordsOf(code))
  return accepted && accepted !== wordsOf(code) ? `${why} ${fromNode(accepted)}`.trim() : why
}

/** Why a previewed request would be rejected. The general explanations speak of payouts, so a return or an escrow has the node's sentence. */
export function rejection({ command: { action }, preview: { code, accepted, detail } }: Prepared): string {
  const own = action === 'Return token' ? accepted : action === 'Open escrow' && !accepted && detail
  return (own && fromNode(own)) || refusal(code, accepted)
}

/** Describes a failed call to the user. */
export function failure(error: unknown): string {
  if (error instanceof CofferError && error.node)
    return ((ambiguous.includes(error.code) || !refusals[error.code]) && fromNode(error.message)) || refusal(error.code)
  // A parser's error quotes its input, which may come from a node.
  if (error instanceof SyntaxError) return fromNode(error.message) || refusal('INVALID_ANSWER')
  if (error instanceof Error) {
    const code = (error as { code?: unknown }).code
    return typeof code === 'string' && refusals[code] ? refusals[code] : sentence(plain(error.message.replace(/\s+/g, ' ').trim()))
  }
  return sentence(String(error))
}

/** The banner for a failed connection. A node may have written the error's message, so only its code counts. */
export const unconnected = (error: unknown): string => refusal(error instanceof CofferError ? error.code : 'NO_ANSWER')

/** A node's name as the header and the banners show it. One that could hold a sentence or an address gives way to the URL's host. */
export const nodeName = (url: string, name?: unknown): string =>
  typeof name === 'string' && /^[\w.-]{1,24}$/.test(name) ? name : new URL(url).host

/** Makes control characters in untrusted text visible, because they could reverse the direction of a line. */
export const plain = (text: string) => text.replace(/[\p{Cc}\p{Cf}]/gu, c => `\\u${(c.codePointAt(0) ?? 0).toString(16).padStart(4, '0')}`)
