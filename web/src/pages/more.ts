/** The code that the first screen does not need. It is loaded right afterwards, while the serving node is still up. */
import Account from './Account.svelte'
import Committee from './Committee.svelte'
import Earn from './Earn.svelte'
import Escrow from './Escrow.svelte'
import Loan from './Loan.svelte'
import Market from './Market.svelte'
import Nothing from './Nothing.svelte'
import Payout from './Payout.svelte'
import Receipt from './Receipt.svelte'
import Return from './Return.svelte'
import Review from './Review.svelte'
import Risk from './Risk.svelte'
import Sign from './Sign.svelte'

export { search } from '../lib/search.ts'
export { default as Connect } from '../parts/Connect.svelte'
export { default as MarketTable } from '../parts/MarketTable.svelte'
export { default as Open } from '../parts/Open.svelte'
export { default as Outages } from '../parts/Outages.svelte'
export { default as Strip } from '../parts/Strip.svelte'
export { Nothing }
export const pages = {
  account: Account,
  committee: Committee,
  earn: Earn,
  escrow: Escrow,
  loan: Loan,
  market: Market,
  payout: Payout,
  receipt: Receipt,
  return: Return,
  review: Review,
  risk: Risk,
  sign: Sign,
}
