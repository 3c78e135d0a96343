<script lang="ts">
// A form's main button. It asks for a wallet if none is connected, and says why it is disabled.
import { wallet } from '../lib/wallet.svelte.ts'

const { label, why, large = false }: { label: string; why: string; large?: boolean } = $props()

const id = $props.id()
</script>

{#if wallet.current}
  <button type="submit" class={['main', { large }]} disabled={why !== ''} aria-describedby={id}>{label}</button>
  <p {id} class="under small">{why}</p>
{:else}
  <button type="button" class={['main', { large }]} onclick={() => (wallet.asking = true)}>Connect wallet</button>
{/if}
