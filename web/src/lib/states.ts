/** Sentences for the states of payouts and deposits. They are separate from words.ts to keep them out of the first download. */
import { type Coin, clock, exact, short, span, when } from './format.ts'
import { depth } from './position.ts'
import { results, returned, unlistedToken } from './token-return.ts'
import type { Schemas } from './types.ts'
import { chainName, count, fromNode, onNetwork, refusal } from './words.ts'

type Waiting = Schemas['Waiting']

/** Shows the RFC 3339 times in a node's text as local times. */
const localTimes = (text = '') => text.replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, when)
const onHold = 'On hold until the operators vote'

const waits: Record<string, (w: Waiting) => string> = {
  halt: w => `Payouts are halted: ${w.have}`,
  balance: w =>
    w.have?.startsWith('HALTED, ')
      ? w.have.replace('HALTED,', 'Payouts are halted:')
      : `Waiting for the members to reconcile custody with the ledger (${w.have})`,
  pause: w => `${w.peer} has paused payouts ${localTimes(w.have)}`,
  'catching up': () => 'The cluster is catching up after an outage',
  'flip certificate': () => 'Waiting for the next epoch to be activated',
  'no leader': () => 'The members are electing a leader',
  confirmations: w => (w.have === '0' ? 'Sent and waiting for the first confirmation' : `${w.have} of ${w.need} confirmations`),
  'final deposit': w => `Waiting until your deposit or repayment is final: ${w.have}`,
  'prior outflow': w => {
    const id = /^(?:outflow|payout) (\d+)/.exec(w.have ?? '')?.[1]
    return id ? `Waiting for transfer ${id}` : `Waiting for an earlier transaction: ${w.have}`
  },
  'pool float': () => 'Waiting for the operators to fund the float for small Bitcoin payouts',
  'round of boosted payouts': w => `Waiting for the next batch of small payouts${w.need ? ` at ${clock(w.need)}` : ''}`,
  'network outage': w => `Waiting for the end of an outage: ${w.have}`,
  price: () => 'Waiting for a current oracle price',
  'fee rate': w => (w.need ? `The network requires ${w.have}, but you allowed ${w.need}` : 'Waiting for a current network fee rate'),
  tick: () => 'Next in the queue',
  condition: w => {
    const reason = w.have?.replace(/^[A-Z_]+: | \([A-Z_]+\)$/, '') ?? 'the node gave no reason'
    // A gas estimate is an ordinary step of a payout on Ethereum.
    return w.have?.includes('GAS_UNKNOWN') ? reason.replace(/^./, first => first.toUpperCase()) : `Blocked: ${reason}`
  },
  'gas float': w => `The cluster has too little to pay network fees. It has ${w.have} and needs ${w.need}`,
  coins: w => `Waiting for funds to become available. The cluster has ${w.have}`,
  refusal: w => `${w.peer} refuses to sign: ${w.have}`,
  session: () => 'The members are signing',
  'session message': w => `Waiting for ${w.peer}`,
  certificate: () => 'Waiting for the members’ approvals',
  'clock of a signer': w => `${w.peer} is offline`,
  signers: () => 'Too few members can sign at the moment',
  signer: w => `${w.peer} cannot sign: ${w.have}`,
  signature: () => 'Waiting for signing to start',
  'outflow cap': w => `Delayed by the outflow cap: ${w.have} (${localTimes(w.need)})`,
}

export function waiting(w: Waiting): string {
  const round = /^round (\d+) message$/.exec(w.what)
  const text = round ? `Waiting for ${w.peer} in signing round ${round[1]}` : waits[w.what]?.(w)
  const since = w.since && Date.now() - Date.parse(w.since) > 2000 ? ` (for ${span(Date.now() - Date.parse(w.since))})` : ''
  const said = fromNode(text ?? `Waiting for ${[w.what, w.peer, w.have].filter(Boolean).join(': ')}`, String)
  return (said || 'In progress') + since
}

/** How far a payout is, in a few words. */
export function payoutState(o: Schemas['OutflowDetail']): string {
  const result = results[o.tokenReturn?.result ?? '']
  if (result) return result.state
  // A return can be final on its chain before the ledger knows its result.
  if (o.paid) return o.tokenReturn ? 'Waiting for the result' : 'Paid'
  switch (o.state) {
    case 'QUEUED':
      return o.status === 'action_required' ? 'The network fee exceeds your maximum fee' : 'Queued'
    case 'PLANNED': {
      const parties = o.local.running[0]?.parties
      return parties
        ? fromNode(`Being signed by ${parties.join(', ')}`, String) || 'Being signed'
        : o.local.sent.length > 0
          ? 'Sent'
          : o.local.signed.length > 0
            ? 'Signed'
            : 'Being approved'
    }
    case 'MINED':
      return o.requiredConfirmations > 1 ? `${o.confirmations} of ${o.requiredConfirmations} confirmations` : 'Waiting for finality'
    case 'CANCELLING':
      return 'Being canceled'
    case 'UNPAID_PROVEN':
      return 'Not paid, waiting for a retry or refund'
    case 'REFUNDED':
      return 'Not paid, refunded to your account'
    case 'HOLD':
      return onHold
  }
  return 'In progress'
}

/** What happened to an account, and how far it is. */
export function activity(a: Schemas['Activity']): { what: string; state: string } {
  const coin = { ...a, symbol: a.symbol ?? a.pool ?? '', decimals: a.decimals ?? 0 }
  const token = unlistedToken(a)
  if (token) return { what: 'Unlisted token', state: `Not credited, because Coffer does not list the token ${short(token)}` }
  const what = kinds[a.kind] ?? 'Other activity'
  if (a.kind === 'supply' || a.kind === 'repay') return { what, state: deposit(a, coin) }
  if (a.tokenReturn) {
    const state = results[a.tokenReturn.result ?? '']?.state ?? 'In progress'
    return { what, state: `${state}: ${returned(a.tokenReturn)} on ${chainName(a.tokenReturn.chain)}` }
  }
  if (a.outflow && a.paid) return { what, state: 'Paid out' }
  return { what, state: fromNode(localTimes(a.detail)) || (statuses[a.status] ?? 'In progress') }
}

const kinds: Record<string, string> = {
  supply: 'Supply',
  repay: 'Repayment',
  borrow: 'Borrow',
  withdraw: 'Withdrawal',
  claim: 'Claim of a suspended deposit',
  'repay-from-supply': 'Repayment from supplied balance',
  'repay-with-collateral': 'Repayment with collateral',
  'fill-offer': 'Offer filled',
  'suspense-applied': 'Suspended deposit applied to your loan',
  'treasury-paid': 'Payment from the treasury',
  'custodian-fee': 'Custodian’s fee',
  'float-refilled': 'Payment for a float offer',
  'tokens-bought': 'Tokens bought from a float offer',
  'token-return': 'Token return',
  liquidated: 'Collateral liquidated',
  liquidates: 'Liquidation of another account',
  loan: 'Simple loan',
  escrow: 'Escrow loan',
  'escrow-coin': 'Bitcoin added to the escrow',
  'escrow-coin-gone': 'Bitcoin left the escrow',
  'escrow-seized': 'Escrow loan liquidated',
  'escrow-undone': 'Liquidation undone',
  'escrow-seizes': 'Liquidation of an escrow loan',
  'escrow-collected': 'Bitcoin received for a liquidation',
  'escrow-refunded': 'Liquidation refunded',
  'payout-loss': 'Share of a loss during a payout',
  other: 'Request',
}

const statuses: Record<string, string> = {
  action_required: 'Action required',
  processing: 'In progress',
  confirming: 'Confirming',
  active: 'Active',
  completed: 'Completed',
  failed: 'Failed',
  expired: 'Expired',
}

function deposit(a: Schemas['Activity'], coin: Coin): string {
  // Without a shortfall, a node explains a transfer that it has only seen if the transfer will not be credited.
  if (a.state === 'SEEN' && a.detail && !a.shortfall) return fromNode(a.detail) || 'Detected, but it will not be credited'
  if (a.state === 'SMALL' && a.status === 'completed') return 'Combined with another deposit to the same address'
  if (a.shortfall) {
    const by = a.shortfall.validUntil ? ` by ${when(a.shortfall.validUntil)}` : ''
    return a.shortfall.topUp
      ? `Send another ${exact(a.shortfall.missing ?? '0', coin)}${onNetwork(coin)} to the same address${by}`
      : `Not credited: the minimum deposit is ${exact(a.shortfall.minimum ?? '0', coin)}`
  }
  const left = depth(a) - a.confirmations
  switch (a.state) {
    case 'WAITING':
    case 'SWEEPING':
      return 'Received and being moved to the vault'
    case 'CREDITED':
      return left > 0 && a.kind === 'supply'
        ? `Credited and earning interest. It counts as collateral after ${count(left, 'more confirmation')}`
        : 'Credited'
    case 'SUSPENSE':
      if (a.status === 'completed') return 'No longer suspended: claimed, or applied to your loan'
      return fromNode(a.detail) ? `Suspended. ${fromNode(a.detail)}` : 'Suspended: received but not credited'
    case 'SMALL':
      return 'Too small to be credited'
    case 'UNDONE':
      return 'Reversed by a chain reorganization. It is credited again if it confirms again'
    case 'LOST':
      return 'Not credited: it was sent to a retired address, and somebody else spent it from there'
    case 'HELD':
      return onHold
  }
  if (a.reason) return refusal(a.reason)
  return depth(a) ? `${a.confirmations} of ${depth(a)} confirmations` : 'Detected, not confirmed yet'
}
