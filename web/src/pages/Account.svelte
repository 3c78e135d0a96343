<script lang="ts">
// The dashboard of the connected wallet, or of the wallet or account that the URL names.
import { route } from '../lib/route.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import Dashboard from '../parts/Dashboard.svelte'

const named = route.id
const subject = $derived(named || wallet.current?.signer)
</script>

<svelte:head><title>Account · Coffer</title></svelte:head>

{#if subject}
  <!-- Another wallet starts afresh, so that it never sees the figures or deposit addresses of the previous one. -->
  {#key subject}
    <Dashboard {subject} />
  {/key}
{:else}
  <h1>Connect a wallet to see your <b>loans and supply</b>.</h1>
  <section class="part">
    <p>You can also search for a wallet’s address to view its loans and supply without connecting it.</p>
    <p>If you borrowed without a wallet, open the link in your receipt, or search for the transaction ID of your collateral.</p>
    <p class="does"><button type="button" class="main" onclick={() => (wallet.asking = true)}>Connect wallet</button></p>
  </section>
{/if}
