/** Every sentence that stands for a state, a code or a reason of the cluster. What is not in a table is shown as it came. */
import { wordsOf } from 'coffer-sdk'
import { clock, coins, span, when } from './format.ts'
import type { Schemas } from './types.ts'

type Waiting = Schemas['Waiting']

export const chainNames: Record<string, string> = { btc: 'Bitcoin', eth: 'Ethereum', sol: 'Solana', icp: 'the Internet Computer' }
export const chainName = (chain: string) => chainNames[chain] ?? chain

/** A coin in a list of choices: with its chain where another coin has the same symbol. */
export const choice = (coin: { symbol: string; chain: string }, all: { symbol: string }[]) =>
  all.filter(o => o.symbol === coin.symbol).length > 1
    ? `${coin.symbol} (${coin.chain === 'icp' ? 'ICP' : chainName(coin.chain)})`
    : coin.symbol

/** Seconds between two blocks, where a wait is told in minutes. */
const blockSeconds: Record<string, number> = { btc: 600, eth: 12, sol: 1, icp: 1 }

/** A testnet makes its blocks by itself, and all of them at once. */
export const pace = { quick: false }

export function usualWait(chain: string, blocks: number): string {
  if (pace.quick) return 'a few seconds'
  if (blocks === 0) return chain === 'eth' ? 'about 13 minutes' : 'seconds'
  const s = (blockSeconds[chain] ?? 60) * blocks
  return s < 60 ? 'seconds' : s < 3600 ? `about ${Math.round(s / 60)} minutes` : `about ${Math.round(s / 3600)} hour${s >= 5400 ? 's' : ''}`
}

const sentence = (text: string) => {
  const first = text.charAt(0).toUpperCase() + text.slice(1)
  return /[.!?]$/.test(first) ? first : `${first}.`
}

/** What a refusal means for whoever reads it. */
const refusals: Record<string, string> = {
  NO_LIQUIDITY: 'Nobody has lent that much yet.',
  MAX_LTV: 'That is too much for this collateral.',
  HEALTH_FACTOR: 'Your collateral would be sold at once.',
  NO_COLLATERAL: 'Nothing here counts as collateral yet.',
  BELOW_MIN: 'That is less than the least amount.',
  INSUFFICIENT_BALANCE: 'That is more than there is.',
  BORROW_CAP: 'No more of this coin is lent at the moment.',
  OUTFLOW_CAP: 'Too much is leaving the cluster just now.',
  PRICE_STALE: 'Its price is too old. The members ask for it all the time.',
  PRICE_SUSPECT: 'Its price jumped, and the members are looking whether it is true.',
  BORROW_DISABLED: 'Borrowing is switched off by vote. Repaying and withdrawing go on.',
  DESTINATION_REFUSED: 'Coins cannot be sent to this address.',
  BAD_SIGNATURE: 'This signature is not by the wallet that the text names. Nothing was sent.',
  NO_ANSWER: 'No node answers.',
  NOT_SIGNED: 'The wallet did not sign. Nothing was sent.',
  NO_KEYS: 'The members are making their keys. That takes some minutes.',
  NO_LEADER: 'The members are choosing a leader. Reading goes on.',
}

export const refusal = (code: string) => refusals[code] ?? sentence(wordsOf(code))

/** What went wrong with a call, for people. */
export function failure(error: unknown): string {
  if (error instanceof Error) {
    const code = (error as { code?: unknown }).code
    return typeof code === 'string' && refusals[code] ? refusals[code] : sentence(error.message)
  }
  return sentence(String(error))
}

const waits: Record<string, (w: Waiting) => string> = {
  halt: w => `Payouts are stopped: ${w.have}`,
  balance: w => `The members compare custody with the books: ${w.have}`,
  pause: w => `${w.peer} pauses payouts ${w.have?.replace(/until (\S+)/, (_, t) => `until ${clock(t)}`) ?? ''}`,
  'catching up': () => 'The cluster’s clock is catching up after a standstill',
  'flip certificate': () => 'A new committee takes over',
  'no leader': () => 'The members are choosing a leader',
  confirmations: w => (w.have === '0' ? 'Sent; the network has not taken it into a block yet' : `In a block, ${w.have} of ${w.need}`),
  'prior outflow': w => `Waits for ${/^outflow (\d+) is/.exec(w.have ?? '')?.[1]?.replace(/^/, 'payout ') ?? `another payout: ${w.have}`}`,
  'pool float': () => 'Its quick payouts are not funded yet',
  'round of boosted payouts': w => `Leaves with others${w.need ? ` at ${clock(w.need)}` : ''}`,
  price: () => 'A fresh price is missing',
  'fee rate': w => (w.need ? `The network asks ${w.have}; allowed are ${w.need}` : 'The network’s fee is being asked for'),
  tick: () => 'Its turn is next',
  condition: w => w.have ?? 'A condition',
  'gas float': w => `The cluster lacks coins for fees: ${w.have}; its operators send ${w.need}`,
  coins: w => `Its coins are still on their way: ${w.have}`,
  refusal: w => `${w.peer} does not sign: ${w.have}`,
  session: () => 'The signature is under way',
  'session message': w => `Waits for ${w.peer}`,
  certificate: () => 'The members are approving it',
  'clock of a signer': w => `${w.peer} is silent`,
  signature: () => 'Is about to be signed',
  'outflow cap': w => `Much is leaving: ${w.have}; ${w.need?.replace(/(by )(\S+T\S+)/, (_, by, t) => by + clock(t))}`,
}

export function waiting(w: Waiting): string {
  const round = /^round (\d+) message$/.exec(w.what)
  const text = round ? `Being signed, round ${round[1]}, waits for ${w.peer}` : waits[w.what]?.(w)
  const since = w.since && Date.now() - Date.parse(w.since) > 2000 ? `, for ${span(Date.now() - Date.parse(w.since))}` : ''
  return (text ?? [w.what, w.peer, w.have].filter(Boolean).join(': ')) + since
}

/** How far a payout is, in a few words. */
export function payoutState(o: Schemas['OutflowDetail']): string {
  if (o.paid) return 'Paid'
  switch (o.state) {
    case 'QUEUED':
      return o.status === 'action_required' ? 'The network’s fee is above your limit' : 'Waiting its turn'
    case 'PLANNED': {
      const parties = o.local.running[0]?.parties
      return parties
        ? `Being signed by ${parties.join(', ')}`
        : o.local.sent.length > 0
          ? 'Sent'
          : o.local.signed.length > 0
            ? 'Signed'
            : 'Being approved'
    }
    case 'MINED':
      return o.requiredConfirmations > 1 ? `In a block, ${o.confirmations} of ${o.requiredConfirmations}` : 'In a block, not final yet'
    case 'CANCELLING':
      return 'Being called back'
    case 'UNPAID_PROVEN':
      return 'Not paid; being put right'
    case 'REFUNDED':
      return 'Not paid. Your balance is as before'
    case 'HOLD':
      return 'Stopped. The operators must decide'
  }
  return o.state
}

/** What happened to an account, and how far it is. */
export function activity(a: Schemas['Activity']): { what: string; state: string } {
  const coin = { symbol: a.symbol ?? a.pool ?? '', decimals: a.decimals ?? 0 }
  const what = kinds[a.kind] ?? a.kind
  if (a.kind === 'supply' || a.kind === 'repay') return { what, state: deposit(a, coin) }
  if (a.outflow && a.paid) return { what, state: 'Paid' }
  return { what, state: (a.detail && sentence(a.detail)) || (statuses[a.status] ?? a.status) }
}

const kinds: Record<string, string> = {
  supply: 'Deposit',
  repay: 'Repayment',
  borrow: 'Loan',
  withdraw: 'Withdrawal',
  claim: 'Claim',
  'repay-from-supply': 'Repaid from your balance',
  'repay-with-collateral': 'Repaid with collateral',
  'fill-offer': 'Collateral bought',
  'suspense-applied': 'Applied to your loan',
  liquidated: 'Collateral sold',
  liquidates: 'Liquidation',
  loan: 'Simple loan',
  other: 'Request',
}

const statuses: Record<string, string> = {
  action_required: 'Needs you',
  processing: 'On its way',
  confirming: 'In a block',
  active: 'Running',
  completed: 'Done',
  failed: 'Did not work',
  expired: 'Time is over',
}

function deposit(a: Schemas['Activity'], coin: { symbol: string; decimals: number }): string {
  if (a.state === 'SEEN' && a.status === 'failed') return `Not credited. ${sentence(a.detail ?? '')}`
  if (a.shortfall) {
    const missing = coins(a.shortfall.missing ?? '0', coin, 'up')
    const by = a.shortfall.validUntil ? ` by ${when(a.shortfall.validUntil)}` : ''
    return a.shortfall.topUp
      ? `Send ${missing} more to the same address${by}`
      : `Too small to count; at least ${coins(a.shortfall.minimum ?? '0', coin, 'up')}`
  }
  const left = a.requiredConfirmations - a.confirmations
  switch (a.state) {
    case 'WAITING':
    case 'SWEEPING':
      return 'Arrived, on its way to the pool'
    case 'CREDITED':
      return left > 0 ? `Credited; earns already, counts as collateral in ${left} block${left > 1 ? 's' : ''}` : 'Credited'
    case 'SUSPENSE':
      return `Arrived, not credited. ${a.reason ? refusal(a.reason) : ''}`
    case 'SMALL':
      return 'Too small to count'
    case 'UNDONE':
      return 'Its block was replaced. It counts again when it is back'
    case 'HELD':
      return 'Stopped. The operators must decide'
  }
  if (a.reason) return refusal(a.reason)
  return a.requiredConfirmations ? `In a block, ${a.confirmations} of ${a.requiredConfirmations}` : 'Seen, not in a block yet'
}

/** The line under the header: what holds everybody up. */
export function standstill(c: Schemas['Cluster']): { text: string; risk?: boolean } | undefined {
  if (c.halted) return { text: `Payouts are stopped: ${c.halted}. Repaying works.`, risk: true }
  if (c.keys.length === 0) return { text: 'The members are making their keys. That takes some minutes.' }
  if (c.paused) return { text: `${c.paused.by} pauses payouts until ${clock(c.paused.until)}. Repaying works.` }
  if (c.catchingUp) return { text: 'The cluster’s clock is catching up after a standstill. Requests wait a moment.' }
  if (c.borrowDisabled) return { text: 'Borrowing is switched off by vote. Repaying and withdrawing go on.' }
  return undefined
}

/** What others wrote, with control characters made visible: they could turn a line around. */
export const plain = (text: string) => text.replace(/[\p{Cc}\p{Cf}]/gu, c => `\\u${(c.codePointAt(0) ?? 0).toString(16).padStart(4, '0')}`)
