<script lang="ts">
// The small debt that Coffer settles from a loan's collateral before it returns the rest.
import { bps, coins } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { refusal } from '../lib/words.ts'

const { view, waits }: { view: LoanPage; waits: string | undefined } = $props()
</script>

<section class="part">
  <header>
    <h2>Remaining debt</h2>
    <small>No action needed</small>
  </header>
  {#if waits === 'NOT_ARRIVED'}
    <p>A repayment is on its way. Any small debt that it leaves is settled from your collateral.</p>
  {:else}
    <p>
      The last {coins(view.owed, view.take, 'up')} will be settled from your collateral, with a penalty of {bps(2 * view.give.bonusBps)}.
    </p>
    {#if waits}
      <p class="says">{refusal(waits)} Coffer retries automatically.</p>
    {/if}
  {/if}
</section>
