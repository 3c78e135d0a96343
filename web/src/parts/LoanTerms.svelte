<script lang="ts">
// The terms of a simple loan and its current figures. Until the loan is granted, only the essential ones are in view.
import type { UnsignedAsk } from 'coffer-sdk/unsigned/loan.ts'
import { bare, bps, coins, percent, price, ticker, usd, when } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { balance } from '../lib/supplied.ts'
import { which } from '../lib/words.ts'
import Rating from './Rating.svelte'
import Term from './Term.svelte'
import UnsignedLimits from './UnsignedLimits.svelte'

/** `unsigned` has the terms in the receipt of an unsigned loan. */
const { view, unsigned }: { view: LoanPage; unsigned?: UnsignedAsk | undefined } = $props()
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
    {#if view.waits && view.sold && view.health}
      <dt><Term name="Health factor" /></dt>
      <dd><Rating shown={view.health} /></dd>
      <dt>Liquidation price</dt>
      <dd>{price(view.sold.price, 'up')}<small>{view.soldAbove ? `or ${ticker(view.take)} above ${price(view.soldAbove)}` : ''}</small></dd>
    {/if}
    {#if view.runs}
      <dt>Borrow APY</dt>
      <dd>{percent(view.apy, 'up')}<small>variable{view.waits ? '' : ', no due date'}</small></dd>
      {#if !view.waits}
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
  {#if view.waits}
    <details class="more">
      <summary>More terms</summary>
      <dl class="rows">{@render figures()}</dl>
      <p class="small">
        Any excess adds to your collateral. If the loan is not granted by {when(view.loan.until)}, your collateral is returned.
      </p>
      {#if unsigned}
        <UnsignedLimits terms={unsigned} />
      {/if}
    </details>
  {/if}
</section>

<style>
.rows {
  grid-template-columns: fit-content(45%) 1fr;
}
</style>
