<script lang="ts">
// The most that the borrower can lose to a theft.
import { net } from '../lib/cluster.svelte.ts'
import { bps, thousands } from '../lib/format.ts'
import { count } from '../lib/words.ts'
import { type Exposure, worstLoss } from './checks.ts'

let { of, collateral, read = $bindable() }: { of: Exposure; collateral: string; read: boolean } = $props()
const loss = $derived(worstLoss(of))
</script>

<dl class="rows">
  <dt>If the operators steal</dt>
  <dd>Bitcoin worth <b>${thousands(String(loss.alone))}</b><small>plus fees, even if you repaid or never got the loan</small></dd>
  {#if loss.withMinority > loss.alone}
    <dt>Helped by {count(of.quorum - 1, 'guardian')}</dt>
    <dd>Bitcoin worth <b>${thousands(String(loss.withMinority))}</b><small>or all, if it is worth less</small></dd>
  {/if}
  <dt>Helped by {count(of.quorum, 'guardian')}</dt>
  <dd><b>All {collateral}</b></dd>
  <dt>If you lose your key or recovery kit</dt>
  <dd><b>All {collateral}</b></dd>
</dl>
<details class="small">
  <summary>How this is calculated</summary>
  <p>
    Honest guardians approve a liquidation only if the loan is due, or is unhealthy at its debt ceiling: the loan plus
    {bps(of.rateLimitBps)} a year. Operators, or thieves who control their nodes, can then take that ceiling, the penalty of
    {bps(of.bonusBps - 10_000)} and a price margin of about 5%. Dishonest guardians let them repeat this. You never lose more bitcoin than
    the escrow holds, so release it promptly after you repay. Guardians alone can take nothing. You also trust the operators to pay out the
    loan and to credit your repayments.
  </p>
</details>
{#if !net.pinned}
  <p class="says">The node that serves this page could show a false address. To prevent that, run <code>coffer web</code>.</p>
{/if}
<label class="option"><input type="checkbox" bind:checked={read}> I have read these risks</label>

<style>
.rows {
  grid-template-columns: 2fr 3fr;
}
</style>
