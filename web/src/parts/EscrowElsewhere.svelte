<script lang="ts">
// Says how to get an escrow loan, if the cluster offers them but this page's server has pinned no guardians.
import { live, net } from '../lib/cluster.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'
import { manual } from '../lib/manual.ts'

const offer = live([], offerOf)
</script>

{#if offer.value && net.guardians.length === 0}
  <p class="small">
    For an escrow loan, which keeps your bitcoin out of the pool,
    <a href={manual('use/escrow.md')} target="_blank" rel="noopener noreferrer">run this app yourself with its guardians pinned</a>.
  </p>
{/if}
