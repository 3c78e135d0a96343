/** The pages that nobody needs to open, repay or save a loan. They are loaded when one of them is visited. */
// Earlier releases link to `committee` and `risk`.
export { default as status, default as committee } from './Committee.svelte'
export { default as market } from './Market.svelte'
export { default as return } from './Return.svelte'
export { default as safety, default as risk } from './Safety.svelte'
