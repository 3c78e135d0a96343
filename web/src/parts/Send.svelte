<script lang="ts">
// Pays a deposit address from a connected wallet. While a transfer is under way, it replaces every invitation to pay, `children` included.
import { read } from 'coffer-sdk'
import { type Snippet, tick } from 'svelte'
import { baseline, type Destination, hasArrived } from '../lib/arrival.ts'
import { live, oldestReading } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { exact, typed, when } from '../lib/format.ts'
import { openTransfer, record, sendFrom } from '../lib/transfers.svelte.ts'
import { senderOn } from '../lib/wallet.svelte.ts'
import { failure, onNetwork } from '../lib/words.ts'
import SendForm from './SendForm.svelte'
import Tx from './Tx.svelte'

interface Props {
  account: string
  /** The verified deposit address. It must not change while the component is shown. */
  to: Destination
  /** The amount that the page asks for. Without it, the user enters one. */
  amount: string | undefined
  least: string | undefined
  /** Pending deposits are enough, or the page advises against paying, so the wallet is not offered. */
  covered: boolean
  /** The user enters an amount although the page asks for one. */
  custom: boolean
  /** Shows what sending an amount would do. */
  outcome?: Snippet<[amount: string]> | undefined
  children: Snippet
}
let { account, to, amount, least, covered, custom = $bindable(), outcome, children }: Props = $props()

// The amount may come from a snapshot that is older than this component, and older than a transfer that was seen meanwhile.
const opened = oldestReading()
const form = $derived(draft(`send ${to.asset.id} ${to.address}`, { entered: '' }))
const from = $derived(senderOn(to.asset.caip2))
/** For this long after one node has seen a transfer, a node that lacks it is taken to be behind. */
const lagMillis = 3_600_000
const recent = $derived(openTransfer(to, opened - lagMillis))
const needsDeposits = $derived(recent !== undefined || from !== undefined)
// svelte-ignore state_referenced_locally
const deposits = live([`account:${account}`], async c =>
  needsDeposits ? read(c, '/v1/accounts/{id}/inflows', { id: account }) : undefined,
)
const transfer = $derived(
  openTransfer(to, opened) ?? (recent && deposits.value && hasArrived(deposits.value, to, recent) ? undefined : recent),
)
$effect(() => {
  if (needsDeposits) void tick().then(() => deposits.refresh())
})
$effect(() => {
  if (!transfer || transfer.seen || !deposits.value || !hasArrived(deposits.value, to, transfer)) return
  record(to, { ...transfer, seen: Date.now() })
  form.entered = '' // It is still filled in if the page was reloaded while the wallet was open.
})

const intended = $derived(from && (custom || amount === undefined) ? typed(form.entered, to.asset.decimals) : amount)
let failed = $state('')
/** This view is waiting for the wallet's answer. */
let asking = $state(false)
let region = $state<HTMLElement>()

async function send(shown: string) {
  // The storage is read again, because another tab's event may not have arrived yet.
  if (!from || !deposits.value || openTransfer(to, opened)) return
  failed = ''
  asking = true
  region?.focus()
  try {
    await sendFrom(from, to, shown, baseline(deposits.value, to))
    form.entered = ''
  } catch (error) {
    failed = failure(error)
  }
  asking = false
}

function dismiss() {
  record(to, undefined)
  region?.focus()
}
</script>

<div class="send" tabindex="-1" bind:this={region}>
  <div role="status">
    {#if transfer}
      {const sum = $derived(exact(transfer.amount, to.asset) + onNetwork(to.asset))}
      <div class="says anywhere">
        {#if transfer.seen}
          <p><b>Coffer has seen your transfer of {sum}.</b></p>
        {:else if transfer.txid}
          <p><b>You sent {sum} from {transfer.wallet}</b> ({when(transfer.began)}).</p>
          <p>Coffer has not seen the transfer yet. Do not send it again. You can close this page.</p>
        {:else if asking && !transfer.doubt}
          <p><b>Confirm the transfer of {sum} in {transfer.wallet}.</b></p>
        {:else}
          <p><b>{transfer.wallet} was asked to send {sum}</b> ({when(transfer.began)}), and the result is unknown.</p>
          <p>{transfer.doubt ?? 'Check the wallet’s open requests and its activity before you send again.'}</p>
        {/if}
        <p class="small">To <code>{to.address}</code></p>
        {#if transfer.txid}
          <p class="small">Transaction <Tx chain={to.asset.caip2} txid={transfer.txid} token={to.asset.token} /></p>
        {/if}
      </div>
    {/if}
  </div>
  {#if transfer?.seen}
    <p class="does"><button type="button" onclick={dismiss}>Make another transfer</button></p>
  {:else if transfer}
    <details>
      <summary>What if the transfer does not arrive?</summary>
      <p>
        Check your wallet and <a href="#/account/{account}">the account’s activity</a> first. Dismissing this notice does not cancel the
        transfer, so dismiss it only if you are sure that nothing was sent.
      </p>
      <p class="does"><button type="button" onclick={dismiss}>Dismiss</button></p>
    </details>
  {:else}
    {#if intended}
      {@render outcome?.(intended)}
    {/if}
    {#if from && !covered}
      <SendForm
        {from}
        asset={to.asset}
        {amount}
        {least}
        bind:custom
        bind:entered={form.entered}
        waits={deposits.failed
          ? 'The node is not responding, so the amount may be out of date.'
          : deposits.value
            ? ''
            : 'Checking for earlier deposits.'}
        onsend={send}
      />
    {/if}
    {#if failed}
      <p class="says anywhere" role="alert">{failed}</p>
    {/if}
    {@render children()}
  {/if}
</div>

<style>
.send:focus {
  outline: none;
}
details p {
  margin-top: var(--s2);
}
</style>
