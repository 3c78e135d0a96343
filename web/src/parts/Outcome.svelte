<script lang="ts">
// The fee of a quoted request, the health factor before and after it, and the cost and liquidation price of the resulting debt.
import { net } from '../lib/cluster.svelte.ts'
import { bare, bps, coins, day, exact, price, ticker, when } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { riskOf } from '../lib/loan-risk.ts'
import type { Quote } from '../lib/quote.ts'
import type { Schemas } from '../lib/types.ts'
import { onNetwork, which } from '../lib/words.ts'
import MonthlyCost from './MonthlyCost.svelte'
import Rating from './Rating.svelte'
import ThresholdCut from './ThresholdCut.svelte'

/** `addresses` adds those that the request pays. */
const { quote, addresses = false }: { quote: Quote; addresses?: boolean } = $props()

const command = $derived(quote.prepared.command)
const preview = $derived(quote.prepared.preview)
const payout = $derived.by(() => {
  if (!('maxFee' in command)) return undefined
  const asset = net.client?.assets[command.action === 'Liquidate' ? command.collateralPool : command.pool]
  return asset && { asset, maxFee: command.maxFee }
})
const factor = (h: Schemas['Health'] | undefined) => (h?.unknown ? 'Unknown' : ((h && healthOf(h, quote.pools)) ?? 'No debt'))
const before = $derived(factor(preview.before))
const escrow = $derived(command.action === 'Open escrow' ? preview.escrow : undefined)
const risk = $derived(riskOf(quote))
const after = $derived(risk ? (risk.shown ?? 'Unknown') : preview.after && factor(preview.after))
</script>

<dl class="rows">
  {#if risk}
    <dt>Cost</dt>
    <dd>
      {#each risk.debts as debt, i (i)}
        <MonthlyCost {debt} />
      {:else}
        Unknown
      {/each}
    </dd>
    <dt>Liquidation price</dt>
    <dd>
      {#each risk.prices as p, i (i)}
        <div>{ticker(p.pool)}{which(p.pool)} {p.rises ? 'above' : 'below'} <strong>{price(p.price, p.rises ? 'down' : 'up')}</strong></div>
      {:else}
        {risk.shown ? 'None, unless several prices fall' : 'Unknown'}
      {/each}
    </dd>
  {/if}
  <dt>Network fee</dt>
  <dd>
    {#if !payout}
      None
    {:else if preview.fee}
      {coins(preview.fee, payout.asset, 'up')}<small>at most {coins(payout.maxFee, payout.asset, 'up')}</small>
    {:else}
      At most {coins(payout.maxFee, payout.asset, 'up')}
    {/if}
    {#if payout && command.action === 'Return token'}
      <small>paid from your supply{onNetwork(payout.asset)}, and not refunded</small>
    {/if}
  </dd>
  {#if payout && preview.net}
    <dt>{quote.least ? 'Recipient gets' : 'You receive'}</dt>
    <dd>
      {quote.least
        ? `${exact(quote.least, payout.asset)}${onNetwork(payout.asset)} plus any unused part of the maximum fee`
        : `about ${coins(preview.net, payout.asset)}${onNetwork(payout.asset)}`}
    </dd>
  {/if}
  {#if preview.expectedAfterCaps}
    <dt>Payout expected</dt>
    <dd>around {when(preview.expectedAfterCaps)}<small>delayed by the outflow cap</small></dd>
  {/if}
  {#if payout && preview.repaidFromSupply}
    <dt>From your supply</dt>
    <dd>{coins(preview.repaidFromSupply, payout.asset)}<small>repays debt immediately</small></dd>
  {/if}
  {#if before !== 'No debt' || (after && after !== before)}
    <dt>Health factor</dt>
    <dd>
      {#if after && command.action === 'Repay with collateral'}
        {before}<small>It changes when the offer is filled.</small>
      {:else if !after || after === before}
        {before}
      {:else}
        {#if !command.action.startsWith('Open')}
          {before} <span aria-hidden="true">→</span><span class="out">before, and afterwards</span>
        {/if}
        {#if Number(after) > 0}
          <Rating shown={after} />
        {:else}
          <strong>{after}</strong>
        {/if}
      {/if}
    </dd>
  {/if}
  {#if escrow}
    <dt>Due</dt>
    <dd>around {day(escrow.dueAt)}<small>then even a healthy loan can be liquidated</small></dd>
  {/if}
  {#if preview.liquidationPenaltyBps !== undefined}
    <dt>Liquidation penalty</dt>
    <dd>{bps(preview.liquidationPenaltyBps)}</dd>
  {/if}
  {#if addresses && payout && 'to' in command}
    <dt>Payout address</dt>
    <dd><code>{bare(command.to)}</code></dd>
  {/if}
  {#if addresses && 'refundTo' in command}
    <dt>Return address</dt>
    <dd><code>{bare(command.refundTo)}</code></dd>
  {/if}
</dl>
<ThresholdCut after={preview.after?.afterCuts} pools={quote.pools} />
