<script lang="ts">
// The banners for a condition of the whole cluster, and for each network that has stalled.
import { outage, stalled } from '../lib/networks.ts'
import { standstill } from '../lib/standstill.ts'
import type { Schemas } from '../lib/types.ts'

const { cluster }: { cluster: Schemas['Cluster'] } = $props()
const stands = $derived(standstill(cluster))
</script>

{#if stands}
  <p class={stands.risk ? 'risk' : 'notice'} role="status">{stands.text} <a href="#/status">See the status</a>.</p>
{/if}
{#each stalled(cluster.chains) as name (name)}
  <p class="notice" role="status">{outage(name)}</p>
{/each}
