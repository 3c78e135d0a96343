<script lang="ts">
// A verified address to pay: first as a link that opens a wallet, then to copy, and then as a QR code.
import type { Asset } from 'coffer-sdk'
import type { Snippet } from 'svelte'
import { exact } from '../lib/format.ts'
import { groups } from '../lib/groups.ts'
import { paymentLink, paymentText } from '../lib/payment.ts'
import type { qr } from '../lib/qr.ts'
import { chainName, failure, onNetwork } from '../lib/words.ts'
import Copy from './Copy.svelte'
import Qr from './Qr.svelte'

interface Props {
  asset: Asset
  address: string
  amount: string | undefined
  label: string
  by: typeof qr
  /** Whether paying is the page's next step. Otherwise there is no link, and no button is emphasized. */
  invite: boolean
  onlink?: () => void
  /** The link was followed. It stays, because a wallet may not have opened, but is no longer the main action. */
  opened?: boolean
  /** Connects a browser wallet that can pay. It takes the place of a link if the asset has none. */
  connect?: (() => void) | undefined
  /** Pays with test coins. */
  faucet: (() => Promise<void>) | undefined
  /** Further rows below the address. */
  children?: Snippet
}
const { asset, address, amount, label, by, invite, onlink, opened = false, connect, faucet, children }: Props = $props()

const link = $derived(invite ? paymentLink(asset, address, amount) : undefined)
const connects = $derived(invite && !link && connect !== undefined)
const copies = $derived(invite && !link && !connects && !faucet)
const pay = $derived(`Pay ${amount ? `${exact(amount, asset)} ` : ''}with your wallet`)

let busy = $state(false)
let sent = $state('')
async function sendTestCoins() {
  busy = true
  sent = ''
  sent = (await faucet?.().then(() => 'Sent. The transfer appears once it is in a block.', failure)) ?? ''
  busy = false
}
</script>

{#if invite || faucet}
  <p class="does pay">
    {#if faucet}
      <button type="button" class={{ main: invite && !opened }} disabled={busy} onclick={sendTestCoins}>Send test coins</button>
    {/if}
    {#if link}
      <a class={['button anywhere', { 'main large': !faucet && !opened }]} href={link} onclick={onlink}> {pay}</a>
    {:else if connects}
      <button type="button" class={['anywhere', { 'main large': !faucet }]} onclick={connect}>{pay}</button>
    {:else if copies}
      <Copy main text={address} what="Copy address" />
    {/if}
  </p>
{/if}
<p class="small" role="status">{sent}</p>
<div class="slip">
  <dl>
    {#if amount}
      <dt>{label}</dt>
      <dd class="big anywhere">{exact(amount, asset)}<span class="network">{onNetwork(asset)}</span></dd>
    {/if}
    <dt>Send to this address on {chainName(asset.chain)}</dt>
    <dd class={['address', { hex: address.startsWith('0x'), hyphenated: address.includes('-') }]} data-address={address}>
      {#each groups(address) as part, i (i)}
        <span>{part}</span>
      {/each}
    </dd>
    <dd class="does">
      {#if !copies}
        <Copy text={address} what="Copy address" />
      {/if}
      {#if amount}
        <Copy text={amount} what="Copy amount" />
      {/if}
      {#if link && connect}
        <button type="button" onclick={connect}>Use a browser wallet</button>
      {/if}
    </dd>
    {@render children?.()}
  </dl>
  <Qr text={paymentText(asset, address, amount)} {by} />
</div>

<style>
.pay {
  margin-block: var(--s2);
}
.pay > :global(*) {
  flex: auto;
  text-align: center;
  white-space: normal;
}
.slip {
  margin-top: var(--s2);
}
.network {
  font-size: var(--t3);
  font-weight: 400;
}
.hyphenated {
  column-gap: 0;
}
</style>
