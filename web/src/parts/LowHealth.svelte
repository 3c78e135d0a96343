<script lang="ts">
// A banner for a loan whose health factor is low.
import { when } from '../lib/format.ts'

const { shown, delay }: { shown: string | null; delay: { reason: string; until: string } | undefined } = $props()

/** The second of the default warning levels. A loan can be opened below the first, which is 1.5. */
const warnBelow = 1.2
const factor = $derived(shown === null ? Number.POSITIVE_INFINITY : Number(shown))
</script>

{#if factor < warnBelow}
  <p class="risk" role="alert">
    The health factor is {shown}.
    {#if !delay}
      {factor < 1 ? 'This loan is at risk of liquidation now.' : 'Below 1, this loan can be liquidated.'}
    {:else if delay.reason === 'deposit'}
      A pending deposit will make this loan healthy, so liquidation is delayed until {when(delay.until)} at the latest.
    {:else if delay.reason === 'payout'}
      A payout has not reached you, and this loan is healthy without it. Coffer tries to cancel it. Liquidation is delayed until
      {when(delay.until)}
      at the latest, unless the payout arrives or prices fall much further.
    {:else}
      A grace period after an outage delays liquidation until {when(delay.until)} at the latest.
    {/if}
    Add collateral or repay part of the debt.
  </p>
{/if}
