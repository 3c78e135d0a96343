<script lang="ts">
// The ways to be warned about an account: a hosted notifier if there is one, and browser notifications.
import { type Coffer, CofferError } from 'coffer-sdk'
import { untrack } from 'svelte'
import { net } from '../lib/cluster.svelte.ts'
import { check, notifications, permitted, switchOff, switchOn } from '../lib/notifications.svelte.ts'
import { levelOf } from '../lib/warnings.ts'
import { failure, refusal } from '../lib/words.ts'
import Subscribe from './Subscribe.svelte'

const { c, account, shown, escrow = false }: { c: Coffer; account: string; shown: string | null; escrow?: boolean } = $props()

let problem = $state('')
const on = $derived(notifications.accounts.includes(account) && permitted())
const apis = $derived(c.nodes.map(node => `--api ${node || location.origin}`).join(' '))
const level = $derived(shown === null ? 0 : levelOf(Number(shown), 0))

// A warning that the page already shows does not wait for the next poll.
$effect(() => {
  void level
  untrack(() => void check(account))
})

async function toggle(box: HTMLInputElement) {
  problem = ''
  try {
    if (box.checked) await switchOn(c, account)
    else switchOff(account)
  } catch (error) {
    // This switch stands beside addresses, so a node's message is not repeated.
    problem = error instanceof CofferError ? refusal(error.code) : failure(error)
    box.checked = false
  }
}
</script>

<section class="part">
  <h2>Warnings</h2>
  <p>Be warned as your loan nears liquidation{escrow ? ' or its due date' : ''}.</p>
  {#if net.notifier}
    {#key account}
      <Subscribe notifier={net.notifier} {account} />
    {/key}
  {/if}
  <label class="option"
    ><input type="checkbox" checked={on} onchange={e => toggle(e.currentTarget)}> Notify me in this browser, only while Coffer is
    open</label
  >
  {#if problem}
    <p class="says" role="alert">{problem}</p>
  {/if}
  {#if !net.notifier}
    <details class="small">
      <summary>By Telegram or email</summary>
      <p>Run <code class="anywhere">coffer notify {account} {apis}</code> on a machine that stays on.</p>
    </details>
  {/if}
</section>
