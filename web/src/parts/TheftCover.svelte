<script lang="ts">
// Whether a deposit is insured against theft. The Safety page has the figures.
import { read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'

const bonds = live(['markets'], c => read(c, '/v1/bonds'))
</script>

<p class="small">
  {#if bonds.value?.insured}
    Credited deposits are <a href="#/safety">insured</a> against theft by the operators.
  {:else}
    {bonds.value ? 'Deposits' : 'Assume that deposits'} are <a href="#/safety"><strong>not insured</strong></a> against theft.
  {/if}
</p>
