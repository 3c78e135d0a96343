<script lang="ts">
// Loads the code of escrow loans, which most visitors never need.
import { route } from '../lib/route.svelte.ts'
</script>

{#await import('../escrow/escrow.ts')}
  <h1>Escrow <b>loan</b></h1>
{:then m}
  {#if route.id}
    <m.Loan />
  {:else}
    <m.Open />
  {/if}
{:catch}
  <h1>This page <b>did not load</b>.</h1>
  <p class="says" role="alert">Reload it, or open the app on another node.</p>
{/await}
