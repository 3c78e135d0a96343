<script lang="ts">
// Repays an account's debt in one pool with a transfer, in full or in part.
import { type Coffer, type Pool, toUnits } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { canSign } from 'coffer-sdk/utxo.ts'
import { liveWait } from '../lib/finality.svelte.ts'
import { coins, exact, ticker, when } from '../lib/format.ts'
import { credited, depositAmount, positionIn } from '../lib/position.ts'
import { pendingChanges, transferTerms } from '../lib/rescue.ts'
import { transferForm } from '../lib/transfer-forms.ts'
import type { Schemas } from '../lib/types.ts'
import { onNetwork, refusal } from '../lib/words.ts'
import DepositField from './DepositField.svelte'
import LinkReminder from './LinkReminder.svelte'
import Projection from './Projection.svelte'
import Slip from './Slip.svelte'

const {
  c,
  account,
  activities,
  pools,
  pool,
}: { c: Coffer; account: Schemas['Account']; activities: Schemas['Activity'][]; pools: Pool[]; pool: Pool } = $props()

const key = $props.id()
const { form, deposits, much } = $derived(transferForm('repay', account.id, pool.id, activities))
const inPart = $derived(form.inPart)

const escrow = $derived(account.escrow !== undefined)
const position = $derived(positionIn(account, pool.id))
const quote = $derived(position?.repayment)
const full = $derived(position?.fullRepay ?? '0')
const { fee, minimum } = $derived(transferTerms(account, pool, 'repay'))
const part = $derived(depositAmount(much.value, pool, minimum).amount)
const tooMuch = $derived(inPart && part !== undefined && toUnits(part, pool.decimals) > toUnits(full, pool.decimals))
const amount = $derived(inPart ? (tooMuch ? undefined : part) : full)
const wait = liveWait()
const pending = $derived(pendingChanges(account, activities, pools, wait).before(pool))
const note = $derived.by(() => {
  if (!quote) return ''
  const leg = account.loan?.autoReturn?.overpayment
  const returned = leg?.pool === pool.id && leg.state !== 'FAILED'
  const interest = escrow
    ? 'The full amount includes at least an extra day’s interest, because even the smallest remaining debt keeps all of your bitcoin locked.'
    : `The full amount allows for interest at the pool’s highest rate, and is valid until ${when(quote.validUntil)}.`
  const excess = returned
    ? 'Any overpayment goes to the loan’s overpayment address if it covers the network fee.'
    : account.loan?.receipt
      ? `An overpayment stays in the loan${account.controllers.some(canSign) ? ' unless the return address can sign' : ''}.`
      : `You can ${escrow ? 'claim' : 'withdraw'} any overpayment.`
  const asset = c.assets[pool.id]
  const gas = asset?.token && isEvm(asset.caip2) && Object.values(c.assets).find(a => a.chain === asset.chain && !a.token)
  return `${full === minimum ? 'A smaller transfer would not be credited. ' : ''}${interest} ${excess}${gas ? ` You need some ${gas.symbol}${onNetwork(gas)} for gas.` : ''}`
})
</script>

{#snippet outcome(sent: string)}
  <Projection health={account.health} {pools} changes={[...pending, { pool: pool.id, owed: -credited(sent, fee, pool.decimals) }]}>
    <dt>Deposit fee</dt>
    <dd>
      {#if Number(fee) > 0}
        About {coins(fee, pool, 'up')}<small>{sent === full ? 'included in the amount' : 'deducted from the amount'}</small>
      {:else}
        {quote?.blocked ? 'Unknown' : 'None'}
      {/if}
    </dd>
  </Projection>
  <LinkReminder account={account.id} {activities} />
{/snippet}

{#if Number(full) === 0 && !Number(quote?.incoming)}
  <p class="says" role="status">The node cannot quote a repayment now. {quote?.blocked ? refusal(quote.blocked) : ''}</p>
{:else if Number(full) === 0}
  <p role="status">You have sent {coins(quote?.incoming ?? '0', pool)}. <b>Do not send more.</b></p>
{:else}
  <fieldset>
    <legend class="out">How much {ticker(pool)} to repay</legend>
    <label class="option"><input type="radio" name={key} value={false} bind:group={form.inPart}> In full</label>
    <label class="option"><input type="radio" name={key} value={true} bind:group={form.inPart}> In part</label>
  </fieldset>
  {#if inPart}
    <DepositField label="Amount to repay" {pool} {minimum} {deposits} bind:value={much.value} />
    {#if tooMuch}
      <p class="says" role="status">This is more than the {exact(full, pool)} that clears the debt.</p>
      <button type="button" onclick={() => (form.inPart = false)}>Repay in full</button>
    {/if}
  {/if}
  {#if amount}
    {#if inPart}
      <Slip
        {c}
        {activities}
        account={account.id}
        pool={pool.id}
        purpose="repay"
        {amount}
        least={minimum}
        label="Amount to send"
        {outcome}
        {escrow}
      />
    {:else}
      <Slip
        {c}
        {activities}
        account={account.id}
        pool={pool.id}
        purpose="repay"
        {amount}
        {quote}
        label="Amount to repay in full"
        {outcome}
        {note}
        {escrow}
      />
    {/if}
  {/if}
{/if}

<style>
fieldset {
  display: flex;
  gap: var(--s4);
  padding: 0;
  border: 0;
}
.option {
  gap: var(--s2);
}
</style>
