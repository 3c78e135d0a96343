/** The pages of escrow loans. They become escrow.js, which is loaded only for them. */
export { default as Loan } from './Loan.svelte'
export { default as Open } from './Open.svelte'
