<script lang="ts">
// Coins that leave an account: withdrawn, borrowed or claimed. The whole text comes next, on the page that signs.
import type { Pool } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { amount, bare, editable, exact, mistyped, short, ticker, typed } from '../lib/format.ts'
import { ownAddress, sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName } from '../lib/words.ts'

const { action, account, pool, most }: { action: 'Withdraw' | 'Borrow' | 'Claim'; account: string; pool: Pool; most: string } = $props()

const key = $props.id()
let much = $state('')
let to = $state('')
$effect(() => {
  if (!to && wallet.current?.test) to = ownAddress(net.client?.assets[pool.id]?.caip2 ?? '')
})
const wanted = $derived(typed(much, pool.decimals))
const problem = $derived(mistyped(much, pool.decimals))
const tooMuch = $derived(wanted !== undefined && Number(wanted) > Number(most))
const ready = $derived(
  (action === 'Claim' || (wanted !== undefined && Number(wanted) > 0 && !tooMuch)) && to.trim() !== '' && wallet.current !== undefined,
)

function next(e: Event) {
  e.preventDefault()
  const signer = wallet.current?.signer
  if (!signer || (action !== 'Claim' && wanted === undefined)) return
  const all = much === editable(most, pool) && most !== '0'
  // The SDK determines the maximum, so the message to sign can name a different amount than the field.
  const what =
    action === 'Claim' ? `your suspended ${ticker(pool)}` : all ? `the maximum amount of ${ticker(pool)}` : exact(wanted ?? '0', pool)
  const common = { signer, account, pool: pool.id, to }
  sign({
    ask: action === 'Claim' ? { action, ...common } : { action, ...common, amount: all ? 'max' : (wanted ?? '0') },
    says: `${action.toLowerCase()} ${what} and send it to ${short(bare(to.split('?')[0] ?? to))}`,
    next: (_, outflow) => (outflow ? `#/payout/${outflow}` : '#/account'),
  })
}
</script>

<form onsubmit={next}>
  {#if action !== 'Claim'}
    <div class="field">
      <label for="{key}-much">Amount to {action.toLowerCase()}</label>
      <div class="sum">
        <input
          id="{key}-much"
          inputmode="decimal"
          autocomplete="off"
          bind:value={much}
          aria-invalid={tooMuch || problem !== ''}
          aria-describedby="{key}-why"
        >
        <button type="button" class="bare" onclick={() => (much = editable(most, pool))}>Max</button>
      </div>
      <p class="under small"><span>{ticker(pool)} on {chainName(pool.chain)}</span><span>Available: {amount(most, pool)}</span></p>
      <div id="{key}-why" aria-live="polite">
        {#if problem}
          <div class="says"><p>{problem}</p></div>
        {:else if tooMuch}
          <div class="says"><p>This is more than you can {action.toLowerCase()} now.</p></div>
          <button type="button" onclick={() => (much = editable(most, pool))}>Use {amount(most, pool)}</button>
        {/if}
      </div>
    </div>
  {/if}
  <div class="field">
    <label for="{key}-to">Your address on {chainName(pool.chain)}</label>
    <input id="{key}-to" class="mono" autocomplete="off" spellcheck="false" bind:value={to}>
    {#if pool.chain === 'sol' || pool.chain === 'icp'}
      <p class="under small">A payout cannot carry a memo or destination tag. Do not use an exchange address that needs one.</p>
    {/if}
  </div>
  <p class="does">
    <button type="submit" class="main" disabled={!ready}>
      Review {action === 'Withdraw' ? 'withdrawal' : action === 'Borrow' ? 'loan' : 'claim'}
    </button>
  </p>
</form>
