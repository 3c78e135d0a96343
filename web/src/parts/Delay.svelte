<script lang="ts">
// Tells a borrower why an unhealthy loan is not being liquidated, and for how long.
import { when } from '../lib/format.ts'

const { delay }: { delay: { reason: string; until: string } | undefined } = $props()
</script>

{#if delay}
  <p class="notice" role="status">
    Liquidation is delayed until {when(delay.until)} at the latest.
    {delay.reason === 'deposit'
      ? 'Coins that are on their way will make the loan healthy.'
      : 'This is a grace period after an outage: add collateral or repay now.'}
  </p>
{/if}
