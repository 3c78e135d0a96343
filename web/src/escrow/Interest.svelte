<script lang="ts">
// The rows with the rate of an escrow loan, and with its total if that rate is fixed.
import type { Pool } from 'coffer-sdk'
import { bps, coins, percent } from '../lib/format.ts'

const { pool, fixedRateBps, total }: { pool: Pool; fixedRateBps: number | undefined; total: string | undefined } = $props()
</script>

<dt>Interest</dt>
{#if fixedRateBps}
  <dd>{bps(fixedRateBps)} a year<small>fixed</small></dd>
  {#if total}
    <dt>Total at the due date</dt>
    <dd>{coins(total, pool, 'up')}<small>plus any deposit fee</small></dd>
  {/if}
{:else}
  <dd>{percent(pool.borrowApy, 'up')} APY<small>variable, and it rises as more is borrowed</small></dd>
{/if}
