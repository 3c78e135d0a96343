/** The parts of the Borrow page that are loaded right after its amount fields. */
export { default as Address } from '../parts/Address.svelte'
export { default as LoanKind } from '../parts/LoanKind.svelte'
export { default as LoanOverview } from '../parts/LoanOverview.svelte'
export { default as MonthlyCost } from '../parts/MonthlyCost.svelte'
export { default as NoSigner } from '../parts/NoSigner.svelte'
export { default as RepaymentOptions } from '../parts/RepaymentOptions.svelte'
export { default as Steps } from '../parts/Steps.svelte'
export { default as Try } from '../parts/Try.svelte'
