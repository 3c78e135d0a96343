<script lang="ts">
// The last part before a borrower commits: the insurance, and the consent to a risky loan.
// The signing page includes it for every kind of loan, so a form that leads there needs no consent of its own.
import { isRisky, type LoanRisk, needsConsent } from '../lib/loan-risk.ts'
import TheftCover from './TheftCover.svelte'

let { risk, accepted = $bindable() }: { risk: LoanRisk; accepted: LoanRisk | undefined } = $props()
</script>

{#if risk.escrow}
  <p class="small">Bitcoin in escrow is <strong>not insured</strong>.</p>
{:else}
  <TheftCover />
{/if}
{#if isRisky(risk.lowest)}
  <p class="risk" role="alert">
    {#if risk.lowest > 1}
      {risk.lowest < Number(risk.shown) ? 'After the threshold cut, your' : 'Your'} collateral can be sold if it loses
      {Math.max(Math.floor(100 - 100 / risk.lowest), 1)}% of its value.
    {:else}
      Your collateral could be sold even at today’s prices.
    {/if}
  </p>
  <label class="option">
    <input type="checkbox" bind:checked={() => !needsConsent(risk, accepted), on => (accepted = on ? risk : undefined)}>
    I accept the risk of liquidation
  </label>
{/if}

<style>
.risk {
  margin-top: var(--s3);
}
</style>
