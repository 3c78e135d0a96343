<script lang="ts">
// The terms of a simple loan and its current figures.
import { bare, bps, coins, percent, usd } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { balance } from '../lib/supplied.ts'
import { which } from '../lib/words.ts'
import Term from './Term.svelte'

const { view }: { view: LoanPage } = $props()
</script>

<section class="part">
  <header><h2>Terms</h2></header>
  <dl class="rows">
    {#if view.runs}
      <dt>Borrow APY</dt>
      <dd>{percent(view.take.borrowApy, 'up')}<small>variable, no due date</small></dd>
    {/if}
    {#if Number(view.pledge) > 0}
      <dt><Term name="Collateral" /></dt>
      <dd>{(view.waits ? coins : balance)(view.pledge, view.give)}<small>{usd(view.worth)}</small></dd>
    {/if}
    {#if view.runs && view.ltvBps !== null}
      <dt><Term name="Loan to value" /></dt>
      <dd>{bps(view.ltvBps)}<small>max {bps(view.give.ltvBps, 'down')}</small></dd>
    {/if}
    {#if view.runs}
      <dt>Liquidation penalty</dt>
      <dd>{bps(view.give.bonusBps)}<small>of the liquidated debt</small></dd>
    {/if}
    {#if view.addresses}
      <dt>Payout address{which(view.take)}</dt>
      <dd><code>{bare(view.addresses.to)}</code></dd>
      <dt>Collateral return address{which(view.give)}</dt>
      <dd>
        <code>{bare(view.addresses.refundTo)}</code><small>{view.auto && view.runs ? 'returned automatically after you repay' : ''}</small>
      </dd>
      {#if view.addresses.overpaymentTo}
        <dt>Overpayment address</dt>
        <dd><code>{bare(view.addresses.overpaymentTo)}</code></dd>
      {/if}
    {/if}
  </dl>
  {#if !view.loan.receipt}
    <p class="small" role="status">
      {#if !view.addresses}
        The loan’s addresses appear once two nodes agree on them.
      {:else if view.c.nodes.length === 1}
        A single node reported these addresses. Compare them with your wallet.
      {:else}
        Two nodes confirmed these addresses.
      {/if}
    </p>
  {/if}
</section>
