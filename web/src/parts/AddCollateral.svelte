<script lang="ts">
// Adds collateral of one asset to an account with a transfer.
import { type Coffer, type Pool, toUnits } from 'coffer-sdk'
import { draft } from '../lib/draft.svelte.ts'
import { coins, exact } from '../lib/format.ts'
import { maxDeposit } from '../lib/limits.ts'
import { pendingAmount } from '../lib/pending-amount.ts'
import { credited, depositAmount, isOnItsWay, positionIn } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { senderOn } from '../lib/wallet.svelte.ts'
import { onNetwork } from '../lib/words.ts'
import DepositField from './DepositField.svelte'
import Projection from './Projection.svelte'
import Slip from './Slip.svelte'

const {
  c,
  account,
  activities,
  pools,
  pool,
}: { c: Coffer; account: Schemas['Account']; activities: Schemas['Activity'][]; pools: Pool[]; pool: Pool } = $props()

const deposits = $derived(activities.filter(a => a.kind === 'supply' && a.pool === pool.id))
const much = $derived(pendingAmount(draft(`add ${account.id} ${pool.id}`, { much: '', known: '' }), () => deposits))

const position = $derived(positionIn(account, pool.id))
const topUp = $derived(position?.topUp)
const fee = $derived(topUp?.fee ?? pool.depositFee ?? '0')
const minimum = $derived(topUp?.minimum ?? pool.minDeposit)
const amount = $derived(depositAmount(much.value, pool, minimum).amount)
/** What was sent earlier and does not count as collateral yet. */
const pending = $derived(
  deposits
    .filter(a => isOnItsWay(a) && a.state !== 'CREDITED')
    .reduce(
      (sum, a) => sum + credited(a.amount, fee, pool.decimals),
      toUnits(position?.supplied ?? '0', pool.decimals) - toUnits(position?.collateral ?? '0', pool.decimals),
    ),
)
const closed = $derived(pool.paused || pool.frozen)
const target = $derived(Number(topUp?.amount) > 0 ? topUp : undefined)
</script>

{#snippet outcome(sent: string)}
  {#if closed || Number(sent) > Number(maxDeposit(pool) ?? sent)}
    <p class="risk" role="alert">
      {closed ? 'The pool accepts no supply now' : 'This amount exceeds the room that the pool has left'}, so the deposit may be suspended.
      Repay part of the debt instead.
    </p>
  {/if}
  <Projection health={account.health} {pools} changes={[{ pool: pool.id, collateral: pending + credited(sent, fee, pool.decimals) }]}>
    <dt>Deposit fee</dt>
    <dd>
      {#if Number(fee) > 0}
        About {coins(fee, pool, 'up')}<small>deducted from the amount</small>
      {:else}
        {pool.minDepositValidUntil ? 'None' : 'Unknown'}
      {/if}
    </dd>
  </Projection>
{/snippet}

{#if target}
  <p>{exact(target.amount, pool)}{onNetwork(pool)} restores a health factor of {target.targetHealthFactorBps / 10_000}.</p>
{/if}
{#if senderOn(c.assets[pool.id]?.caip2 ?? '')}
  <!-- The slip has the wallet's own field for the amount, with its balance and a Max button. -->
  <Slip {c} account={account.id} pool={pool.id} purpose="supply" least={minimum} {outcome} />
{:else}
  <DepositField label="Amount to add" {pool} {minimum} {deposits} bind:value={much.value} />
  {#if amount}
    <Slip {c} account={account.id} pool={pool.id} purpose="supply" {amount} label="Amount to send" {outcome} />
  {:else if target && much.value === ''}
    <button type="button" onclick={() => (much.value = target.amount)}>Restore {target.targetHealthFactorBps / 10_000}</button>
  {/if}
{/if}
