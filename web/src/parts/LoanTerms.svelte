<script lang="ts">
// The terms of a simple loan and its current figures. Before the deposit, only the essential ones are in view.
import type { Snippet } from 'svelte'
import { bare, bps, coins, percent, price, ticker, usd } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { balance } from '../lib/supplied.ts'
import { which } from '../lib/words.ts'
import Term from './Term.svelte'

/** `children` joins the terms that are hidden before the deposit. */
const { view, children }: { view: LoanPage; children?: Snippet } = $props()
</script>

{#snippet figures()}
  <dt><Term name="Collateral" /></dt>
  <dd>{(view.waits ? coins : balance)(view.pledge, view.give)}<small>{usd(view.worth)}</small></dd>
  {#if view.ltvBps !== null}
    <dt><Term name="Loan to value" /></dt>
    <dd>{bps(view.ltvBps)}<small>max {bps(view.give.ltvBps, 'down')}</small></dd>
  {/if}
  <dt>Liquidation penalty</dt>
  <dd>{bps(view.give.bonusBps)}<small>of the liquidated debt</small></dd>
  {#if view.loan.refundFeeGrows && view.waits}
    <dt>Return fee limit</dt>
    <dd>{coins(view.loan.refundMaxFee, view.give, 'up')}<small>doubles with each day of waiting, up to half of the amount</small></dd>
  {/if}
{/snippet}

<section class="part">
  <header><h2>{view.waits ? 'Once granted' : 'Terms'}</h2></header>
  <dl class="rows">
    {#if view.missing && view.sold}
      <dt><Term name="Health factor" /></dt>
      <dd>{view.health}</dd>
      <dt>Liquidation price</dt>
      <dd>{price(view.sold.price, 'up')}<small>{view.soldAbove ? `or ${ticker(view.take)} above ${price(view.soldAbove)}` : ''}</small></dd>
    {/if}
    {#if view.runs}
      <dt>Borrow APY</dt>
      <dd>{percent(view.apy, 'up')}<small>variable{view.missing ? '' : ', no due date'}</small></dd>
      {#if !view.missing}
        {@render figures()}
      {/if}
    {/if}
    {#if view.addresses}
      {const { to, refundTo, overpaymentTo } = $derived(view.addresses)}
      <dt>Payout {overpaymentTo === to ? 'and overpayment ' : ''}address{which(view.take)}</dt>
      <dd><code>{bare(to)}</code></dd>
      <dt>Collateral return address{which(view.give)}</dt>
      <dd>
        <code>{bare(refundTo)}</code
        ><small>{view.auto && view.runs && !view.missing ? 'returned automatically after you repay' : ''}</small>
      </dd>
      {#if overpaymentTo && overpaymentTo !== to}
        <dt>Overpayment address</dt>
        <dd><code>{bare(overpaymentTo)}</code></dd>
      {/if}
    {/if}
  </dl>
  {#if !view.loan.receipt}
    <p class="small" role="status">
      {#if !view.addresses}
        The loan’s addresses appear once two nodes agree on them.
      {:else if view.c.nodes.length === 1}
        A single node reported these addresses. Compare them with your wallet.
      {/if}
    </p>
  {/if}
  {#if view.missing}
    <details>
      <summary>Details and warnings</summary>
      <dl class="rows">{@render figures()}</dl>
      {@render children?.()}
    </details>
  {/if}
</section>

<style>
.rows {
  grid-template-columns: fit-content(45%) 1fr;
}
</style>
