<script lang="ts">
// Everything that can be done about an account's debt. It shows nothing for an account without debt.
import type { Coffer, Pool } from 'coffer-sdk'
import { type Snippet, tick, untrack } from 'svelte'
import { draft } from '../lib/draft.svelte.ts'
import { positionIn } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { choice } from '../lib/words.ts'
import AddCollateral from './AddCollateral.svelte'
import ConnectOwner from './ConnectOwner.svelte'
import LoanActions from './LoanActions.svelte'
import OfferForm from './OfferForm.svelte'
import OpenOffers from './OpenOffers.svelte'
import PayOut from './PayOut.svelte'
import Repay from './Repay.svelte'

interface Props {
  c: Coffer
  account: Schemas['Account']
  activities: Schemas['Activity'][]
  pools: Pool[]
  /** Whether managing the loan is the page's main action. */
  main?: boolean
  /** What precedes the buttons. */
  children: Snippet
}
const { c, account, activities, pools, main = true, children }: Props = $props()

/** The actions that need a signature. */
const requests = {
  withdraw: 'Withdraw collateral',
  borrow: 'Borrow more',
  sell: 'Repay with collateral',
  protect: 'Standing protection',
}
type Action = 'repay' | 'add' | keyof typeof requests
const names = Object.keys(requests) as (keyof typeof requests)[]

const key = $props.id()
const chosen = $derived(draft(`manage ${account.id}`, { request: '' as keyof typeof requests | '', debt: '', collateral: '' }))
/** A request's form stays open for the way back from signing. That of a transfer does not, because it would hide the main action. */
let transfer = $state<'repay' | 'add'>()
const action = $derived(transfer ?? chosen.request)
const own = $derived(account.controllers.includes(wallet.current?.signer ?? ''))

/** The pools of one side of the account, with the most valuable position first. */
function having(part: 'owed' | 'supplied') {
  const value = (p: Pool) => Number(positionIn(account, p.id)?.[`${part}Value`])
  return pools.filter(p => Number(positionIn(account, p.id)?.[part] ?? 0) > 0).sort((a, b) => value(b) - value(a))
}
const debts = $derived(having('owed'))
const held = $derived(having('supplied'))
/** The assets that the account already has come first. A simple loan returns only the asset of its terms. */
const addable = $derived(
  [...new Set([...held, ...pools])].filter(p =>
    account.loan ? p.id === account.loan.collateralPool : p.active && p.ltvBps > 0 && !debts.includes(p),
  ),
)
const pick = (options: Pool[], id: string) => options.find(p => p.id === id) ?? options[0]
const debt = $derived(pick(debts, chosen.debt))
const collaterals = $derived(action === 'add' ? addable : action === 'withdraw' ? held : held.filter(p => p.id !== debt?.id))
const collateral = $derived(pick(collaterals, chosen.collateral))

let more = $state(untrack(() => action in requests))
let form = $state<HTMLElement>()
async function open(name: Action) {
  // The assets are fixed, so that a change of prices does not switch the form while it is open.
  transfer = name === 'repay' || name === 'add' ? name : undefined
  Object.assign(chosen, { request: transfer ? '' : name, debt: debt?.id })
  chosen.collateral = collateral?.id ?? ''
  await tick()
  form?.scrollIntoView()
}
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
  <section class="part" aria-label="Manage your loan">
    {@render children()}
    <LoanActions {account} {activities} {pools} {debt} collateral={pick(addable, chosen.collateral)} open={action} {main} onopen={open} />
    <details class="more" bind:open={more}>
      <summary>More actions</summary>
      <div class="actions">
        {#each names as name (name)}
          <button type="button" aria-pressed={action === name} onclick={() => open(name)}>{requests[name]}</button>
        {/each}
      </div>
    </details>
    {#if action}
      <div bind:this={form}>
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
      </div>
    {/if}
  </section>
{/if}
<OpenOffers {account} {own} />

<style>
.picker {
  margin-bottom: var(--s3);
}
</style>
