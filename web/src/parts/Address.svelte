<script lang="ts">
// A field for a payout address or payment link, with its problem beneath it.
import { type Payee, walletAddress } from '../lib/payee.svelte.ts'
import { chainName } from '../lib/words.ts'

let { label, value = $bindable(), payee, note = '' }: { label: string; value: string; payee: Payee; note?: string } = $props()

const id = $props.id()
const own = $derived(walletAddress(payee.asset))
</script>

<div class="field">
  <label for={id}>{label}</label>
  <input
    {id}
    class="mono"
    autocomplete="off"
    autocapitalize="off"
    spellcheck="false"
    bind:value
    placeholder="An address on {chainName(payee.asset?.chain ?? '')}"
    aria-invalid={payee.problem !== ''}
    aria-describedby="{id}-why"
  >
  <div id="{id}-why" aria-live="polite">
    {#if payee.problem}
      <p class="says anywhere">{payee.problem}</p>
    {:else if payee.warning}
      <p class="risk">{payee.warning}</p>
    {:else if note}
      <p class="under small">{note}</p>
    {/if}
  </div>
  {#if own && value !== own}
    <p class="under"><button type="button" onclick={() => (value = own)}>Use my wallet’s address</button></p>
  {/if}
</div>
