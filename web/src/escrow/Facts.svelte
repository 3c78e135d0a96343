<script lang="ts">
// The fields for what a node could lie about: Bitcoin's height, and the guardians' keys of an existing loan unless they are pinned.
import { net } from '../lib/cluster.svelte.ts'
import { explorerHome } from '../lib/explorer.ts'
import { testnet } from '../lib/testnet.svelte.ts'

interface Props {
  height: string
  guardians?: string
  /** The words after "block height". */
  time: string
  /** Fills in the node's values, which only a testnet offers. */
  fill(): void
}
let { height = $bindable(), guardians = $bindable(), time, fill }: Props = $props()
const explorer = $derived(explorerHome(net.client?.pin.chains.btc ?? ''))
</script>

{#if net.guardians.length === 0}
  <label for="guardians">Public keys of the guardians</label>
  <textarea id="guardians" class="mono" rows="4" spellcheck="false" aria-describedby="guardians-hint" bind:value={guardians}></textarea>
  <p id="guardians-hint" class="under small">
    Get each key from its guardian, never from a node, its links or an operator. Unless the guardians are independent, you can lose all your
    bitcoin.
  </p>
{/if}
<label for="height">Bitcoin’s block height {time}</label>
<input id="height" inputmode="numeric" autocomplete="off" aria-describedby="height-hint" bind:value={height}>
<p id="height-hint" class="small">
  It fixes the due date. Take it from
  {#if explorer}
    <a href={explorer} target="_blank" rel="noopener noreferrer">a block explorer</a>.
  {:else}
    a block explorer.
  {/if}
</p>
{#if testnet.confirmed}
  <p class="does"><button type="button" onclick={fill}>Fill in the testnet’s values</button></p>
{/if}

<style>
label {
  margin-top: var(--s3);
}
#height-hint,
.does {
  margin-block: var(--s2);
}
textarea {
  display: block;
  width: 100%;
  padding: var(--s2) 0.75rem;
  color: inherit;
  background: var(--field);
  border: 0;
  border-bottom: 1px solid var(--edge);
}
</style>
