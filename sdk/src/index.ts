export { checksummed } from './address.js'
export { toDecimal, toUnits } from './amount.js'
export {
  type Answer,
  type Ask,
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
  type Prepared,
  pools,
  prepare,
  preview,
  read,
  type Signed,
  statement,
  submit,
  summary,
  type WalletAccounts,
  why,
} from './client.js'
export { type Code, CofferError, wordsOf } from './codes.js'
export type { Asset } from './coins.js'
export * from './health.js'
export { resolveMax } from './most.js'
export * from './text.js'
export * from './watch.js'
