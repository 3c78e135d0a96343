<script lang="ts">
// Adds collateral of one asset to an account with a transfer.
import type { Coffer, Pool } from 'coffer-sdk'
import { liveWait } from '../lib/finality.svelte.ts'
import { coins, exact } from '../lib/format.ts'
import { goodFrom, healthOf } from '../lib/health.ts'
import { credited, depositAmount } from '../lib/position.ts'
import { amountToRestore, pendingChanges, transferTerms, wouldSuspend } from '../lib/rescue.ts'
import { transferForm } from '../lib/transfer-forms.ts'
import type { Schemas } from '../lib/types.ts'
import { senderOn } from '../lib/wallet.svelte.ts'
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

const { deposits, much } = $derived(transferForm('add', account.id, pool.id, activities))
const { fee, minimum } = $derived(transferTerms(account, pool, 'add'))
const amount = $derived(depositAmount(much.value, pool, minimum).amount)
const wait = liveWait()
const pending = $derived(pendingChanges(account, activities, pools, wait).before(pool))
const restoring = $derived(
  Number(healthOf(account.health, pools)) < goodFrom ? amountToRestore('add', pool, account, pools, pending) : undefined,
)
</script>

{#snippet outcome(sent: string)}
  {#if wouldSuspend(account, pool, sent)}
    <p class="risk" role="alert">The pool cannot take this amount now, so the deposit may be suspended. Repay part of the debt instead.</p>
  {/if}
  <Projection health={account.health} {pools} changes={[...pending, { pool: pool.id, collateral: credited(sent, fee, pool.decimals) }]}>
    <dt>Deposit fee</dt>
    <dd>
      {#if Number(fee) > 0}
        About {coins(fee, pool, 'up')}<small>deducted from the amount</small>
      {:else}
        {pool.minDepositValidUntil ? 'None' : 'Unknown'}
      {/if}
    </dd>
  </Projection>
  <LinkReminder account={account.id} {activities} />
{/snippet}

{#snippet suggestion()}
  {#if restoring && much.value === ''}
    <p class="does">
      <button type="button" onclick={() => (much.value = restoring)}>Use {exact(restoring, pool)} to reach {goodFrom}</button>
    </p>
  {/if}
{/snippet}

{#if senderOn(c.assets[pool.id]?.caip2 ?? '')}
  <!-- The slip has the wallet's own field for the amount, with its balance and a Max button. -->
  {@render suggestion()}
  <Slip {c} {activities} account={account.id} pool={pool.id} purpose="supply" {amount} least={minimum} {outcome} />
{:else}
  <DepositField label="Amount to add" {pool} {minimum} {deposits} bind:value={much.value} />
  {@render suggestion()}
  {#if amount}
    <Slip {c} {activities} account={account.id} pool={pool.id} purpose="supply" {amount} label="Amount to send" {outcome} />
  {/if}
{/if}
