<script lang="ts">
// The terms of a simple loan and its current figures.
import { bare, bps, coins, percent, usd } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import Term from './Term.svelte'

const { view }: { view: LoanPage } = $props()
</script>

<section class="part">
  <header><h2>Terms</h2></header>
  <dl class="rows">
    <dt>Borrow APY</dt>
    <dd>{percent(view.take.borrowApy, 'up')}<small>variable, no due date</small></dd>
    {#if Number(view.pledge) > 0}
      <dt><Term name="Collateral" /></dt>
      <dd>{coins(view.pledge, view.give)}<small>{usd(view.worth)}</small></dd>
    {/if}
    {#if view.runs && view.ltvBps !== null}
      <dt><Term name="Loan to value" /></dt>
      <dd>{bps(view.ltvBps)}<small>max {bps(view.give.ltvBps, 'down')}</small></dd>
    {/if}
    <dt>Payout address</dt>
    <dd><code>{bare(view.loan.to)}</code></dd>
    <dt>Collateral return address</dt>
    <dd><code>{bare(view.loan.refundTo)}</code><small>{view.auto ? 'returned automatically after you repay' : ''}</small></dd>
    {#if view.loan.autoReturn?.overpayment}
      <dt>Overpayment address</dt>
      <dd><code>{bare(view.loan.autoReturn.overpayment.to)}</code></dd>
    {/if}
    {#if view.runs}
      <dt>Liquidation penalty</dt>
      <dd>{bps(view.give.bonusBps)}<small>of the liquidated debt</small></dd>
    {/if}
  </dl>
</section>
