<script lang="ts">
// The switch for browser notifications about an account.
import { type Coffer, CofferError } from 'coffer-sdk'
import { untrack } from 'svelte'
import { check, notifications, permitted, switchOff, switchOn } from '../lib/notifications.svelte.ts'
import { levelOf, levels } from '../lib/warnings.ts'
import { failure, refusal } from '../lib/words.ts'

const { c, account, shown, escrow = false }: { c: Coffer; account: string; shown: string | null; escrow?: boolean } = $props()

let problem = $state('')
const on = $derived(notifications.accounts.includes(account) && permitted())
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
  <label class="option"><input type="checkbox" checked={on} onchange={e => toggle(e.currentTarget)}> Notify me in this browser</label>
  {#if problem}
    <p class="says" role="alert">{problem}</p>
  {/if}
  <p class="small">
    You are warned when the health factor falls below {levels.slice(0, -1).join(', ')} or {levels.at(-1)}, when collateral is sold, when a
    deposit is suspended, and when a vote lowers your liquidation threshold.
    {escrow ? 'You are also warned two weeks, one week and one day before the loan is due, and when you can release your bitcoin.' : ''}
    <b>This works only while a Coffer page is open and your device is awake.</b>
    To be warned by ntfy, Telegram or email, run <code>coffer notify {account}</code> on a machine that stays on.
  </p>
</section>
