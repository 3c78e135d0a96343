<script lang="ts">
// Whether a deposit is insured against theft.
import { read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { bps } from '../lib/format.ts'

const bonds = live(['markets'], c => read(c, '/v1/bonds'))
</script>

{#if bonds.value}
  <p class="small">
    {#if bonds.value.insured}
      Once credited, your deposit is insured against theft by the operators.
    {:else}
      Your deposit is <strong>not insured</strong> against theft by the operators.
    {/if}
    The <a href="#/risk">theft cover</a> is {bps(bonds.value.theftCoverBps, 'down')}.
  </p>
{/if}
