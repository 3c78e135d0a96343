/** The code that the first screen does not need. It is loaded right afterwards, while the serving node is still up. */
import Account from './Account.svelte'
import Earn from './Earn.svelte'
import Escrow from './Escrow.svelte'
import Loan from './Loan.svelte'
import Nothing from './Nothing.svelte'
import OnDemand from './OnDemand.svelte'
import Payout from './Payout.svelte'
import Receipt from './Receipt.svelte'
import Review from './Review.svelte'
import Sign from './Sign.svelte'
import SupplyLoan from './SupplyLoan.svelte'

export { search } from '../lib/search.ts'
export { default as Connect } from '../parts/Connect.svelte'
export { default as Open } from '../parts/Open.svelte'
export { default as Outages } from '../parts/Outages.svelte'
export { default as Strip } from '../parts/Strip.svelte'
export { Nothing }
export const pages = {
  account: Account,
  committee: OnDemand,
  earn: Earn,
  escrow: Escrow,
  loan: Loan,
  market: OnDemand,
  payout: Payout,
  receipt: Receipt,
  return: OnDemand,
  review: Review,
  risk: OnDemand,
  safety: OnDemand,
  sign: Sign,
  status: OnDemand,
  'supply-loan': SupplyLoan,
}
