<script lang="ts">
// The table of markets is below the first screen, so its code is loaded afterwards.
import type { Pool } from 'coffer-sdk'

const { pools }: { pools: Pool[] } = $props()
</script>

{#await import('../pages/more.ts') then more}
  <more.MarketTable {pools} />
{/await}
