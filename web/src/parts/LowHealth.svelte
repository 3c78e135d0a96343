<script lang="ts">
// A banner for a loan whose health factor is low.
import { when } from '../lib/format.ts'
import { inDanger } from '../lib/health.ts'

const { shown, delay }: { shown: string | null; delay: { reason: string; until: string } | undefined } = $props()
</script>

{#if inDanger(shown)}
  <p class="risk" role="alert">
    {#if !delay}
      {Number(shown) < 1 ? 'This loan can be liquidated now.' : 'This loan is close to liquidation.'}
    {:else if delay.reason === 'deposit'}
      A pending deposit will make this loan healthy, so liquidation is delayed until {when(delay.until)} at the latest.
    {:else if delay.reason === 'payout'}
      A payout has not reached you, and this loan is healthy without it. Coffer tries to cancel it. Liquidation is delayed until
      {when(delay.until)}
      at the latest, unless the payout arrives or prices fall much further.
    {:else}
      A grace period after an outage delays liquidation until {when(delay.until)} at the latest.
    {/if}
  </p>
{/if}
