<script lang="ts">
// A warning for a loan whose liquidation threshold is due to fall.
import type { Pool } from 'coffer-sdk'
import { type AfterCuts, cutWarning, endangers } from '../lib/threshold-cut.ts'

const { after, pools, label = '' }: { after: AfterCuts | undefined; pools: Pool[]; label?: string } = $props()
</script>

{#if after}
  <p class={endangers(after) ? 'risk' : 'says'}>{label}{cutWarning(after, pools)}</p>
{/if}

<style>
p {
  margin-block: var(--s3);
}
</style>
