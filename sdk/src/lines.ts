/** Amounts are decimal strings in whole coins, or "max" if the action allows it. Addresses are in CAIP-10 form. */
export interface Fields {
  'Open account': object
  Borrow: { amount: string; pool: string; to: string; maxFee: string }
  Withdraw: { amount: string; pool: string; to: string; maxFee: string }
  'Repay from supply': { amount: string; pool: string }
  Liquidate: { amount: string; pool: string; collateralPool: string; borrower: string; autoWithdrawTo?: string; maxFee: string }
  Claim: { pool: string; to: string; maxFee: string }
  'Cover deficit': { amount: string; pool: string }
  'Open loan': {
    collateral: string
    collateralPool: string
    amount: string
    pool: string
    to: string
    maxFee: string
    refundTo: string
    /** Returns the collateral to `refundTo` automatically once the debt is repaid. */
    autoReturn?: boolean
    /** With `autoReturn`, the address for an overpayment. If it is absent, the overpayment stays in the account. */
    overpaymentTo?: string
  }
  /** Borrows a stablecoin against bitcoin that stays in an escrow. See `coffer-sdk/escrow`. */
  'Open escrow': {
    /** In BTC. */
    collateral: string
    amount: string
    pool: string
    to: string
    maxFee: string
    /** The Bitcoin address that receives the surplus of a liquidation. */
    refundTo: string
    /** The borrower's untweaked x-only key, in lowercase hex. */
    key: string
    /** The Bitcoin blocks until the loan is due, from 4,320 to 48,240. */
    blocks: number
  }
  'Cancel outflow': { outflow: number }
  'Link wallet': { newWallet: string }
  'Unlink wallet': { wallet: string }
  'Add payout address': { to: string }
  'Remove payout address': { to: string }
  'Require payout list': { on: boolean }
  'Lock bond': { amount: string; pool: string; member: string }
  'Release bond': { pool: string; member: string }
  Object: { proposal: string }
  Redeem: { to: string }
  'Repay with collateral': {
    /** The most debt that all fills together repay, or "max" for no limit. */
    amount: string
    pool: string
    collateralPool: string
    /** The discount on the oracle price in percent, such as "1.5". */
    discount: string
    /** The least debt that one coin of the collateral must repay, or "0" for no limit. */
    minPrice: string
    /** With `targetHealthFactor`, makes the offer standing: it sells only below this health factor, such as "1.15". */
    triggerHealthFactor?: string
    /** The health factor that a standing offer restores. */
    targetHealthFactor?: string
    offerExpires: Date
  }
  'Cancel offer': { offer: number }
  'Fill offer': { amount: string; pool: string; collateralPool: string; borrower: string; offer: number }
  /** Buys tokens of `pool` from its float offer, with the account's supply of the chain's native coin. */
  'Refill float': { amount: string; pool: string }
  /** Sends an unlisted ERC-20 token from one of the account's own addresses. */
  'Return token': {
    /** The deposit or repayment address that holds the token. */
    from: string
    /** The token's contract. */
    token: string
    /** A whole number of base units, because only the token itself knows its decimals. */
    units: string
    to: string
    /** The pool whose supply pays the fee. It determines the network. */
    pool: string
    maxFee: string
  }
  /** Takes a coin of the Bitcoin pool into a wallet of the account, as a custodian. The amounts are in BTC. */
  'Take custody': { amount: string; to: string; maxFee: string }
  Cancel: object
}

export type Action = keyof Fields

export type Kind = 'amount' | 'pool' | 'address' | 'account' | 'number' | 'yesno' | 'percent' | 'factor' | 'time' | 'units'
type Line = readonly [key: string, field: string, kind: Kind, pool?: 'pool' | 'collateralPool' | 'btc']

const amount: Line = ['Amount', 'amount', 'amount', 'pool']
const pool: Line = ['Pool', 'pool', 'pool']
const to: Line = ['To', 'to', 'address']
const maxFee: Line = ['Max fee', 'maxFee', 'amount', 'pool']
const refundTo: Line = ['Refund to', 'refundTo', 'address']
const member: Line = ['Member', 'member', 'account']
const offer: Line = ['Offer', 'offer', 'number']
const collateralPool: Line = ['Collateral pool', 'collateralPool', 'pool']

/** The lines between Action and Account, in order. */
export const lines: Record<Action, readonly Line[]> = {
  'Open account': [],
  Borrow: [amount, pool, to, maxFee],
  Withdraw: [amount, pool, to, maxFee],
  'Repay from supply': [amount, pool],
  Liquidate: [
    amount,
    pool,
    collateralPool,
    ['Borrower', 'borrower', 'account'],
    ['Auto-withdraw to', 'autoWithdrawTo', 'address'],
    ['Max fee', 'maxFee', 'amount', 'collateralPool'],
  ],
  Claim: [pool, to, maxFee],
  'Cover deficit': [amount, pool],
  'Open loan': [['Collateral', 'collateral', 'amount', 'collateralPool'], collateralPool, amount, pool, to, maxFee, refundTo],
  'Open escrow': [
    ['Collateral', 'collateral', 'amount', 'btc'],
    amount,
    pool,
    to,
    maxFee,
    refundTo,
    ['Key', 'key', 'account'],
    ['Blocks', 'blocks', 'number'],
  ],
  'Cancel outflow': [['Outflow', 'outflow', 'number']],
  'Link wallet': [['New wallet', 'newWallet', 'address']],
  'Unlink wallet': [['Wallet', 'wallet', 'address']],
  'Add payout address': [to],
  'Remove payout address': [to],
  'Require payout list': [['On', 'on', 'yesno']],
  'Lock bond': [amount, pool, member],
  'Release bond': [pool, member],
  Object: [['Proposal', 'proposal', 'account']],
  Redeem: [to],
  'Repay with collateral': [
    amount,
    pool,
    collateralPool,
    ['Discount', 'discount', 'percent'],
    ['Min price', 'minPrice', 'amount', 'pool'],
    ['Trigger health factor', 'triggerHealthFactor', 'factor'],
    ['Target health factor', 'targetHealthFactor', 'factor'],
    ['Offer expires', 'offerExpires', 'time'],
  ],
  'Cancel offer': [offer],
  'Fill offer': [amount, pool, collateralPool, ['Borrower', 'borrower', 'account'], offer],
  'Refill float': [amount, pool],
  'Return token': [
    ['From', 'from', 'address'],
    ['Token', 'token', 'address'],
    ['Base units', 'units', 'units'],
    to,
    ['Fee pool', 'pool', 'pool'],
    maxFee,
  ],
  'Take custody': [['Amount', 'amount', 'amount', 'btc'], to, ['Max fee', 'maxFee', 'amount', 'btc']],
  Cancel: [],
}

/** The lines of an action. An Open loan with `autoReturn` has two more. */
export function linesOf(action: Action, autoReturn: boolean): readonly Line[] {
  if (action !== 'Open loan' || !autoReturn) return lines[action]
  return [...lines[action], ['Auto-return', 'autoReturn', 'yesno'], ['Overpayment to', 'overpaymentTo', 'address']]
}

/** Addresses that are written as "none" when they are absent. */
export const optional = ['autoWithdrawTo', 'overpaymentTo']

/** The properties that `prepare` takes for an action, or none if the action is unknown. */
export const propertiesOf = (action: Action): string[] =>
  Object.hasOwn(lines, action)
    ? [...linesOf(action, true).map(line => line[1]), 'action', 'signer', 'account', 'feeOnTop', 'externalSigner']
    : []
