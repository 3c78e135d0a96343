<script lang="ts">
// The health factor, and the distance between the current price and the liquidation price.
import { price } from '../lib/format.ts'
import Term from './Term.svelte'

const {
  shown,
  symbol,
  today,
  sold,
}: { shown: string | null; symbol: string; today: string; sold: { price: string; fallPermille: number } | null } = $props()

const part = $derived(sold && Number(today) > 0 ? Math.min(Math.max(Number(sold.price) / Number(today), 0), 1) : 0)
</script>

<Term name="Health factor" />
{#if shown === null}
  <p class="health"><b>–</b><span>Without debt, you cannot be liquidated.</span></p>
{:else}
  <p class="health">
    <b>{shown.length > '999.99'.length ? '>999' : shown}</b>
    <span
      >{sold
        ? sold.fallPermille > 0
          ? `Liquidation starts if ${symbol} falls by ${(sold.fallPermille / 10).toFixed(1)}%.`
          : `Your ${symbol} can be liquidated at the current price.`
        : `There is no liquidation price for ${symbol}.`}</span
    >
  </p>
  {#if sold}
    <svg class="ruler" viewBox="0 0 50 10" preserveAspectRatio="none" aria-hidden="true">
      <rect class="room" x={50 * part} width={50 * (1 - part)} height="4" />
      <path d="M0 7H50" stroke-width="2" stroke-dasharray=".1 .9" />
      <path d="M0 7.5H50" stroke-width="5" stroke-dasharray=".2 9.77" />
    </svg>
    <p class="marks small" style:--sold={part}>
      <span>Liquidation price<br>{price(sold.price, 'up')}</span><span>Current price<br>{price(today)}</span>
    </p>
  {/if}
{/if}
