<script lang="ts">
// The health factor, and the distance between the current price and the liquidation price.
import { price } from '../lib/format.ts'
import Rating from './Rating.svelte'
import Term from './Term.svelte'

const {
  shown,
  symbol = '',
  today = '0',
  sold,
}: { shown: string | null; symbol?: string; today?: string; sold?: { price: string; fallPermille: number } | null } = $props()
</script>

<Term name="Health factor" />
{#if shown === null}
  <p class="health"><b>–</b></p>
{:else}
  <p class="health"><Rating {shown} /></p>
  {#if sold}
    <p>
      Liquidation price: <b>{price(sold.price, 'up')}</b>. {symbol} is at
      {price(today)}{sold.fallPermille > 0 ? `, and can fall ${(sold.fallPermille / 10).toFixed(1)}%` : ''}.
    </p>
  {/if}
{/if}
