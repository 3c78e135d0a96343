<script lang="ts">
// A banner for each network that has stalled.
import { outage } from '../lib/networks.ts'
import type { Schemas } from '../lib/types.ts'

const { chains }: { chains: Schemas['Chain'][] } = $props()
</script>

{#each chains.filter(chain => chain.stalled) as { name } (name)}
  <p class="notice" role="status">{outage(name)}</p>
{/each}
