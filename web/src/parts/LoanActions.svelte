<script lang="ts">
// The buttons that repay and add collateral. For a loan in danger, each names the amount that restores it and fills in its form.
import type { Pool } from 'coffer-sdk'
import { liveWait } from '../lib/finality.svelte.ts'
import { exact, health as shownHealth } from '../lib/format.ts'
import { goodFrom, healthOf, inDanger } from '../lib/health.ts'
import { factorAfter, positionIn } from '../lib/position.ts'
import { amountToRestore, pendingChanges, wouldSuspend } from '../lib/rescue.ts'
import { transferForm } from '../lib/transfer-forms.ts'
import type { Schemas } from '../lib/types.ts'
import { which } from '../lib/words.ts'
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
const pending = $derived(pendingChanges(account, activities, pools))
/** The health factor once the pending transfers count, or null if they clear the debt. */
const expected = $derived.by(() => {
  const factor = pending.length > 0 && !account.health.unknown ? factorAfter(account.health, pools, pending) : undefined
  return factor === undefined ? shown : factor === null ? null : shownHealth(factor)
})
const urgent = $derived(inDanger(shown) && inDanger(expected))

const options = $derived.by(() => {
  const option = (action: 'add' | 'repay', pool: Pool) => {
    const amount = urgent ? amountToRestore(action, pool, account, pools, pending) : undefined
    const suspended = action === 'add' && amount !== undefined && wouldSuspend(account, pool, amount)
    const { text, delayed } = wait(pool)
    const note = suspended ? 'The pool cannot take enough now' : `Counts ${text}`
    return { action, pool, amount: suspended ? undefined : amount, note, works: amount !== undefined && !suspended && !delayed }
  }
  const [repay, add] = [option('repay', debt), collateral && option('add', collateral)]
  return !add ? [repay] : urgent && add.amount && (add.works || !repay.works) ? [add, repay] : [repay, add]
})

function choose({ action, pool, amount }: (typeof options)[number]) {
  const { form, much } = transferForm(action, account.id, pool.id, activities)
  if (amount) much.value = amount
  if (amount || open !== action) form.inPart = amount !== undefined && amount !== positionIn(account, pool.id)?.fullRepay
  onopen(action)
}
</script>

<LowHealth {shown} delay={account.health.liquidationDelay} />
{#if pending.length > 0 && !account.health.unknown}
  <p class="says" role="status">
    {expected === null
      ? 'Your repayment is on its way and covers the debt.'
      : `Your pending transfers raise the health factor to ${expected}.`}
  </p>
{/if}
<div class={['actions', { urgent }]}>
  {#each options as option, i (option.action)}
    {const { action, pool, amount, note } = $derived(option)}
    <button
      type="button"
      class={{ main: main && i === 0 && !open && expected !== null }}
      aria-pressed={open === action}
      onclick={() => choose(option)}
    >
      {action === 'add' ? 'Add' : 'Repay'}
      {amount ? exact(amount, pool) + which(pool) : action === 'add' ? 'collateral' : ''}
      {#if urgent}
        <small>{note}</small>
      {/if}
    </button>
  {/each}
</div>
{#if expected === null && main && !open}
  <a class="button main" href="#/">Take a new loan</a>
{:else if options.some(option => option.amount) && account.health.positions.filter(p => Number(p.owed) > 0).length === 1}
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
