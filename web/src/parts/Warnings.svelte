<script lang="ts">
// The ways to be warned about an account: a hosted notifier if there is one, and browser notifications.
import { type Coffer, CofferError } from 'coffer-sdk'
import { untrack } from 'svelte'
import { net } from '../lib/cluster.svelte.ts'
import { isMobile } from '../lib/device.ts'
import { check, notifications, permitted, switchOff, switchOn } from '../lib/notifications.svelte.ts'
import { levelOf } from '../lib/warnings.ts'
import { failure, refusal } from '../lib/words.ts'
import Copy from './Copy.svelte'
import Subscribe from './Subscribe.svelte'

interface Props {
  c: Coffer
  account: string
  shown: string | null
  escrow?: boolean
  /** Whether setting up warnings is the page's main action. */
  main?: boolean
}
const { c, account, shown, escrow = false, main = false }: Props = $props()

let problem = $state('')
const on = $derived(notifications.accounts.includes(account) && permitted())
const apis = $derived(c.nodes.map(node => `--api ${node || location.origin}`).join(' '))
const level = $derived(shown === null ? 0 : levelOf(Number(shown), 0))

// A warning that the page already shows does not wait for the next poll.
$effect(() => {
  void level
  untrack(() => void check(account))
})

async function toggle() {
  problem = ''
  try {
    if (on) switchOff(account)
    else await switchOn(c, account)
  } catch (error) {
    // This switch stands beside addresses, so a node's message is not repeated.
    problem = error instanceof CofferError ? refusal(error.code) : failure(error)
  }
}
</script>

<section class="part">
  <h2>Get warned before liquidation{escrow ? ' or the due date' : ''}</h2>
  {#if net.notifier}
    {#key account}
      <Subscribe notifier={net.notifier} {account} {main} />
    {/key}
  {/if}
  {#if !isMobile()}
    <p class="does">
      <button type="button" class={{ main: main && !on && !net.notifier }} onclick={toggle}>
        {on ? 'Stop warnings in this browser' : 'Warn me in this browser'}
      </button>
    </p>
    <p class="small">This works only while Coffer is open.</p>
  {:else if !net.notifier}
    <!-- A page cannot notify a phone. -->
    <p>This site cannot warn a phone. Open this page on a computer, or check it when prices fall.</p>
    <p class="does"><Copy text={location.href} what="Copy this page’s link" {main} /></p>
  {/if}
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

<style>
section :global(.does) {
  margin-block: var(--s2);
}
</style>
