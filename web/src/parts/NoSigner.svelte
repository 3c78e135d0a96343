<script lang="ts">
// Tells the holder of a coin whose wallets cannot sign requests how to borrow. It shows nothing for other coins.
import { utxoNamed } from 'coffer-sdk/utxo.ts'
import { wallet } from '../lib/wallet.svelte.ts'

const { chain }: { chain: string } = $props()
const utxo = $derived(utxoNamed(chain))
</script>

{#if utxo && !utxo.canSign}
  <p class="small">
    {utxo.title} wallets cannot sign requests.
    {#if wallet.current}
      Your connected wallet signs this loan, and you send the {utxo.symbol} from any {utxo.title} wallet.
    {:else}
      Enter both addresses, continue without a wallet, and send the {utxo.symbol} from any
      {utxo.title} wallet.
    {/if}
  </p>
{/if}

<style>
p {
  margin-bottom: var(--s3);
}
</style>
