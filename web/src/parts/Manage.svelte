<script lang="ts">
// Everything that can be done about an account's debt. It shows nothing for an account without debt.
import type { Coffer, Pool } from 'coffer-sdk'
import { draft } from '../lib/draft.svelte.ts'
import { positionIn } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { choice } from '../lib/words.ts'
import AddCollateral from './AddCollateral.svelte'
import ConnectOwner from './ConnectOwner.svelte'
import OfferForm from './OfferForm.svelte'
import OpenOffers from './OpenOffers.svelte'
import PayOut from './PayOut.svelte'
import Repay from './Repay.svelte'

const { c, account, activities, pools }: { c: Coffer; account: Schemas['Account']; activities: Schemas['Activity'][]; pools: Pool[] } =
  $props()

const actions = {
  repay: 'Repay',
  add: 'Add collateral',
  withdraw: 'Withdraw collateral',
  borrow: 'Borrow more',
  sell: 'Repay with collateral',
  protect: 'Standing protection',
}
type Action = keyof typeof actions
const names = Object.keys(actions) as Action[]

const key = $props.id()
const chosen = $derived(draft(`manage ${account.id}`, { action: 'repay' as Action, debt: '', collateral: '' }))
const action = $derived(chosen.action)
const own = $derived(account.controllers.includes(wallet.current?.signer ?? ''))

const having = (part: 'owed' | 'supplied') => pools.filter(p => Number(positionIn(account, p.id)?.[part] ?? 0) > 0)
const debts = $derived(having('owed'))
const debt = $derived(debts.find(p => p.id === chosen.debt) ?? debts[0])
const offering = $derived(action === 'sell' || action === 'protect')
const collaterals = $derived.by(() => {
  const held = having('supplied')
  if (offering) return held.filter(p => p.id !== debt?.id)
  if (action !== 'add') return held
  // The assets that the account already has come first. A simple loan returns only the asset of its terms.
  const usable = pools.filter(p => (account.loan ? p.id === account.loan.collateralPool : p.active && p.ltvBps > 0 && !debts.includes(p)))
  return [...usable.filter(p => held.includes(p)), ...usable.filter(p => !held.includes(p))]
})
const collateral = $derived(collaterals.find(p => p.id === chosen.collateral) ?? collaterals[0])
</script>

{#snippet picker(side: 'debt' | 'collateral', label: string, options: Pool[], value: Pool)}
  {#if options.length > 1}
    <div class="picker">
      <label for="{key}-{side}">{label}</label>
      <select id="{key}-{side}" value={value.id} onchange={e => (chosen[side] = e.currentTarget.value)}>
        {#each options as p (p.id)}
          <option value={p.id}>{choice(p, pools)}</option>
        {/each}
      </select>
    </div>
  {/if}
{/snippet}

{#if debt}
  <section class="part">
    <h2>Manage your loan</h2>
    <div class="actions">
      {#each names as name (name)}
        <button type="button" aria-pressed={action === name} onclick={() => (chosen.action = name)}>{actions[name]}</button>
      {/each}
    </div>
    {#if action !== 'add' && action !== 'withdraw'}
      {@render picker('debt', 'Borrowed asset', debts, debt)}
    {/if}
    {#if action !== 'repay' && action !== 'borrow' && collateral}
      {@render picker('collateral', 'Collateral asset', collaterals, collateral)}
    {/if}
    {#key `${account.id} ${action} ${debt.id} ${collateral?.id}`}
      {#if action === 'repay'}
        <Repay {c} {account} {activities} {pools} pool={debt} />
      {:else if !collateral}
        <p>This account has no collateral to use for this.</p>
      {:else if action === 'add'}
        <AddCollateral {c} {account} {activities} {pools} pool={collateral} />
      {:else if !own}
        {#if account.loan?.receipt}
          <p>This is optional. Repaying and adding collateral need no signature, and the collateral comes back after you repay.</p>
        {/if}
        <ConnectOwner controllers={account.controllers} />
      {:else if action === 'withdraw'}
        <PayOut
          action="Withdraw"
          account={account.id}
          health={account.health}
          pool={collateral}
          most={positionIn(account, collateral.id)?.maxWithdraw ?? '0'}
        />
      {:else if action === 'borrow'}
        <PayOut
          action="Borrow"
          account={account.id}
          health={account.health}
          pool={debt}
          most={positionIn(account, debt.id)?.maxBorrow ?? '0'}
        />
      {:else}
        <OfferForm {account} {pools} {debt} sold={collateral} standing={action === 'protect'} />
      {/if}
    {/key}
  </section>
{/if}
<OpenOffers {account} {own} />

<style>
.actions {
  display: grid;
  grid-template-columns: repeat(2, 1fr);
  gap: var(--s2);
  margin-block: var(--s3);
}
.actions button {
  padding-inline: var(--s2);
  line-height: 1.2;
  white-space: normal;
}
.actions [aria-pressed="true"] {
  color: var(--paper);
  background: var(--ink);
  border-color: var(--ink);
}
.picker {
  margin-bottom: var(--s3);
}
@media (min-width: 600px) {
  .actions {
    grid-template-columns: repeat(3, 1fr);
  }
}
</style>
