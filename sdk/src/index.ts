export { checksummed } from './address.js'
export { toDecimal, toUnits } from './amount.js'
export {
  type Answer,
  account,
  accountOf,
  accountsOf,
  activities,
  assets,
  type Coffer,
  type ConnectOptions,
  connect,
  findAccount,
  loansOf,
  type Params,
  type Pin,
  type Pool,
  pools,
  read,
  statement,
  summary,
  type WalletAccounts,
  why,
} from './client.js'
export { type Code, CofferError, wordsOf } from './codes.js'
export type { Asset } from './coins.js'
export * from './health.js'
export { resolveMax } from './most.js'
export type { PaymentStore } from './payment-record.js'
export { type Ask, type Prepared, prepare, preview, type Signed, submit } from './requests.js'
export * from './text.js'
export * from './watch.js'
