<script lang="ts">
// The buttons that repay and add collateral. For a loan in danger, each names the amount that restores it and fills in its form.
import type { Pool } from 'coffer-sdk'
import { liveWait } from '../lib/finality.svelte.ts'
import { exact, health as shownHealth, ticker } from '../lib/format.ts'
import { goodFrom, healthOf, inDanger } from '../lib/health.ts'
import { type Change, factorAfter, positionIn } from '../lib/position.ts'
import { amountToRestore, isDue, pendingChanges, wouldSuspend } from '../lib/rescue.ts'
import { transferForm } from '../lib/transfer-forms.ts'
import type { Schemas } from '../lib/types.ts'
import { which } from '../lib/words.ts'
import LinkReminder from './LinkReminder.svelte'
import LowHealth from './LowHealth.svelte'

interface Props {
  account: Schemas['Account']
  activities: Schemas['Activity'][]
  pools: Pool[]
  debt: Pool
  collateral: Pool | undefined
  /** The action whose form is open, or an empty string. */
  open: string
  /** Whether the first button is the page's main action. */
  main?: boolean
  onopen(action: 'add' | 'repay'): void
}
const { account, activities, pools, debt, collateral, open, main = true, onopen }: Props = $props()

const wait = liveWait()
const shown = $derived(healthOf(account.health, pools))
const { timely, held, before } = $derived(pendingChanges(account, activities, pools, wait))
const poolOf = ({ pool }: Change) => pools.find(p => p.id === pool) ?? debt
/** The health factor once the timely transfers count. It is null if they clear the debt, and undefined without any or without prices. */
const expected = $derived.by(() => {
  const factor = timely.length > 0 && !account.health.unknown ? factorAfter(account.health, pools, timely) : undefined
  return typeof factor === 'bigint' ? shownHealth(factor) : factor
})
const atRisk = $derived(inDanger(shown) || isDue(account))
/** The node asks for no further repayment, which allows for the interest until the pending one counts. */
const cleared = $derived(expected === null && account.health.positions.every(p => !Number(p.fullRepay)))
/** The borrower has sent all that is needed. */
const settled = $derived(cleared || (atRisk && typeof expected === 'string' && !inDanger(expected) && !isDue(account)))
const urgent = $derived(atRisk && !settled)
const leads = $derived(main && (urgent ? open !== 'add' && open !== 'repay' : !open))

const options = $derived.by(() => {
  const option = (action: 'add' | 'repay', pool: Pool) => {
    const amount = urgent ? amountToRestore(action, pool, account, pools, before(pool)) : undefined
    const suspended = action === 'add' && amount !== undefined && wouldSuspend(account, pool, amount)
    const { text, delayed } = wait(pool)
    const useless = action === 'add' && isDue(account)
    const note = useless ? 'Does not help a loan that is due' : suspended ? 'The pool cannot take enough now' : `Counts ${text}`
    return { action, pool, amount: suspended ? undefined : amount, note, works: amount !== undefined && !suspended && !delayed }
  }
  const [repay, add] = [option('repay', debt), collateral && option('add', collateral)]
  return !add ? [repay] : urgent && add.amount && (add.works || !repay.works) ? [add, repay] : [repay, add]
})

type Option = (typeof options)[number]
const formOf = ({ action, pool }: Option) => transferForm(action, account.id, pool.id, activities)

function fill(option: Option, amount: string) {
  const { form, much } = formOf(option)
  much.value = amount
  form.suggested = amount
  form.inPart = amount !== positionIn(account, option.pool.id)?.fullRepay
}

function choose(option: Option) {
  if (option.amount) fill(option, option.amount)
  else if (open !== option.action) formOf(option).form.inPart = false
  onopen(option.action)
}

// An open form follows the prices, unless the user has chosen another amount.
$effect(() => {
  const option = options.find(({ action }) => action === open)
  if (!option?.amount) return
  const { form, much } = formOf(option)
  const untouched = much.value === form.suggested && (option.action === 'add' || form.inPart)
  if (untouched && form.suggested !== '' && form.suggested !== option.amount) fill(option, option.amount)
})
</script>

<LowHealth {shown} delay={account.health.liquidationDelay} />
<!-- An open form has the reminder beside its link. -->
{#if open !== 'add' && open !== 'repay'}
  <LinkReminder account={account.id} {activities} />
{/if}
{#if account.health.unknown}
  <p class="says" role="status">An oracle price is unavailable, so the health factor is unknown.</p>
{:else if timely.length + held.length > 0}
  <p class="says" role="status">
    {#if timely[0]}
      {#if expected !== null}
        What you have sent raises the health factor to {expected}.
      {:else}
        Your repayment is on its way{cleared ? ' and covers the debt' : ', but interest may leave a remainder'}.
      {/if}
      {timely.length === 1 ? `Such a transfer counts ${wait(poolOf(timely[0])).text}.` : ''}
    {/if}
    {#each held.map(poolOf) as pool (pool.id)}
      The {ticker(pool)} that you have sent counts {wait(pool).text}.
    {/each}
  </p>
{/if}
{#if settled && leads}
  <a class="button main" href="#/account/{account.id}">Track your transfer</a>
{/if}
<div class={['actions', { urgent }]}>
  {#each options as option, i (option.action)}
    {const { action, pool, amount, note } = $derived(option)}
    <button type="button" class={{ main: leads && i === 0 && !settled }} aria-pressed={open === action} onclick={() => choose(option)}>
      {action === 'add' ? 'Add' : 'Repay'}
      {amount ? exact(amount, pool) + which(pool) : action === 'add' ? 'collateral' : ''}
      {#if urgent}
        <small>{note}</small>
      {/if}
    </button>
  {/each}
</div>
{#if !isDue(account) && options.some(option => option.amount) && account.health.positions.filter(p => Number(p.owed) > 0).length === 1}
  <p class="small">{options.every(option => option.amount) ? 'Either one' : 'This'} restores a health factor of {goodFrom}.</p>
{/if}

<style>
button {
  flex-direction: column;
}
.urgent button {
  padding-block: var(--s2);
}
small {
  color: inherit;
}
</style>
