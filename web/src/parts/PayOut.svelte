<script lang="ts">
// The form for a withdrawal, a loan or a claim. The signing page then shows the whole message.
import { type Ask, type Pool, toUnits } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { amount, bare, cleaned, editable, exact, misread, mistyped, short, ticker, typed } from '../lib/format.ts'
import { limitOf } from '../lib/limits.ts'
import { livePayee, walletAddress } from '../lib/payee.svelte.ts'
import { liveQuote } from '../lib/quote.svelte.ts'
import { supplied } from '../lib/supplied.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, onNetwork } from '../lib/words.ts'
import Address from './Address.svelte'
import Quoted from './Quoted.svelte'
import Submit from './Submit.svelte'

interface Props {
  action: 'Withdraw' | 'Borrow' | 'Claim'
  account: string
  health: Schemas['Health']
  pool: Pool
  most: string
}
const { action, account, health, pool, most }: Props = $props()

const key = $props.id()
const verb = $derived(action.toLowerCase())
const name = $derived(`${action}/${account}/${pool.id}`)
const form = $derived(draft(name, { much: '', to: undefined as string | undefined, feeOnTop: false as boolean }))
const asset = $derived(net.client?.assets[pool.id])

const limit = $derived(action === 'Claim' ? undefined : limitOf(health, action, pool.id))
const available = $derived(limit?.amount ?? supplied(most, pool))

/** The field shows the maximum as a number that follows the interest, but the request says "max", which leaves no dust. */
const max = $derived(cleaned(form.much).toLowerCase() === 'max')
/** A balance can be shown a few base units too high. Entering the figure that is shown takes the whole balance. */
const all = $derived.by(() => {
  const entered = toUnits(typed(form.much, pool) ?? '0', pool.decimals)
  return max || (!form.feeOnTop && entered > toUnits(most, pool.decimals) && entered <= toUnits(available, pool.decimals))
})
const wanted = $derived(action === 'Claim' ? undefined : max ? 'max' : all ? most : typed(form.much, pool))
const units = $derived(toUnits(all ? most : (wanted ?? '0'), pool.decimals))
const tooMuch = $derived(units > toUnits(most, pool.decimals))
const problem = $derived.by(() => {
  if (all) return units === 0n ? `You cannot ${verb} any ${ticker(pool)} now.` : ''
  return mistyped(form.much, pool) || (tooMuch ? `This is more than you can ${verb} now.` : '')
})
const hasAmount = $derived(action === 'Claim' || (units > 0n && !problem))

const to = $derived(form.to ?? walletAddress(asset))
const payee = livePayee(() => ({ text: to, asset, amount: wanted, whole: action === 'Claim' }))
const mayAddFee = $derived(action !== 'Claim' && !all)
const feeOnTop = $derived(mayAddFee && (form.feeOnTop || payee.feeOnTop))

const ask = $derived.by((): Ask | undefined => {
  const signer = wallet.current?.signer
  if (!signer || !hasAmount || !payee.address) return undefined
  const common = { signer, account, pool: pool.id, to: payee.address }
  return action === 'Claim' ? { action, ...common } : { action, ...common, amount: wanted ?? '0', feeOnTop }
})
const quote = liveQuote(() => ask)
/** The node's rejection appears beside the address if it concerns the address, and otherwise beside the amount. */
const aboutPayee = $derived(quote.value?.prepared.preview.code.startsWith('DESTINATION_'))
const amountProblem = $derived(problem || (aboutPayee ? '' : quote.rejection))

const why = $derived.by(() => {
  if (!hasAmount) return problem ? 'Correct the amount to continue.' : `Enter the amount to ${verb}.`
  if (!payee.address) return payee.problem ? 'Correct the address to continue.' : 'Enter the address that receives the payout.'
  return quote.rejection && 'This request would be rejected, for the reason shown above.'
})

function next(e: Event) {
  e.preventDefault()
  if (!ask) return
  const what =
    action === 'Claim' ? `your suspended ${ticker(pool)}` : max ? `the maximum amount of ${ticker(pool)}` : exact(wanted ?? '0', pool)
  const submitted = name
  sign({
    ask,
    says: `${verb} ${what}${onNetwork(pool)}${feeOnTop ? ' plus the fee' : ''} and send it to ${short(bare(payee.address))}`,
    next(_, outflow) {
      discard(submitted)
      discard('panels')
      return outflow ? `#/payout/${outflow}` : '#/account'
    },
  })
}
</script>

<form onsubmit={next}>
  <div class="field">
    {#if action !== 'Claim'}
      <label for="{key}-much">Amount to {verb}</label>
      <div class="sum">
        <input
          id="{key}-much"
          inputmode="decimal"
          autocomplete="off"
          bind:value={() => (max ? editable(available, pool) : form.much), text => (form.much = text)}
          aria-invalid={amountProblem !== ''}
          aria-describedby="{key}-why"
        >
        <button type="button" class="bare" onclick={() => (form.much = 'max')}>Max</button>
      </div>
      <p class="under small"><span>{ticker(pool)} on {chainName(pool.chain)}</span><span>Available: {amount(available, pool)}</span></p>
      {#if limit?.why}
        <p class="small">{limit.why}</p>
      {/if}
    {/if}
    <div id="{key}-why" aria-live="polite">
      {#if amountProblem || misread(form.much)}
        <p class="says">{amountProblem || misread(form.much)}</p>
      {/if}
      {#if tooMuch && Number(most) > 0}
        <button type="button" onclick={() => (form.much = 'max')}>Use {amount(available, pool)}</button>
      {/if}
    </div>
  </div>
  <Address
    label="Your address on {chainName(pool.chain)}"
    bind:value={() => to, text => (form.to = text)}
    payee={aboutPayee ? { ...payee, problem: quote.rejection } : payee}
    note={pool.chain === 'sol' || pool.chain === 'icp'
      ? 'A payout cannot carry a memo or destination tag. Do not use an exchange address that needs one.'
      : ''}
  />
  {#if mayAddFee}
    <label class="option">
      <input type="checkbox" disabled={payee.feeOnTop} bind:checked={() => feeOnTop, on => (form.feeOnTop = on)}>
      Add the maximum fee on top of the amount
    </label>
  {/if}
  <div aria-live="polite">
    {#if ask && !quote.rejection}
      <Quoted {quote} />
    {/if}
  </div>
  <div class="submit">
    <Submit label="Review {action === 'Withdraw' ? 'withdrawal' : action === 'Borrow' ? 'loan' : 'claim'}" {why} />
  </div>
</form>

<style>
.submit {
  margin-top: var(--s3);
}
</style>
