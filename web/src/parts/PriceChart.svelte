<script lang="ts">
// An asset's recent oracle price, with a loan's liquidation price as a line.
import type { Coffer, Pool } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { price, span, ticker } from '../lib/format.ts'
import { type PriceHistory, plot, priceHistory } from '../lib/price-history.ts'

const { c, pool, liquidationPrice }: { c: Coffer; pool: Pool; liquidationPrice?: string | undefined } = $props()

const id = $derived(pool.id)
const minute = $derived(Math.floor(net.now / 60_000))
/** `history` is undefined if it could not be read. */
let loaded = $state.raw<{ id: string; history: PriceHistory | undefined }>()
$effect(() => {
  void minute
  const asked = id
  let wanted = true
  void priceHistory(c, asked)
    .catch(() => undefined)
    .then(history => {
      if (wanted) loaded = { id: asked, history }
    })
  return () => (wanted = false)
})

const chart = $derived.by(() => {
  const history = loaded?.id === id ? loaded.history : undefined
  const last = history?.samples.at(-1)
  if (!history || !last) return undefined
  const current = pool.price && !pool.price.stale ? [{ time: Math.max(Date.now(), last.time), price: Number(pool.price.low) }] : []
  return { ...plot({ ...history, samples: [...history.samples, ...current] }, Number(liquidationPrice)), current: current.length > 0 }
})
/** The liquidation price has a label of its own. */
const label = (value: number) => (value === Number(liquidationPrice) ? '' : price(value.toFixed(8)))
</script>

{#if chart}
  <figure class="small">
    <figcaption>
      {ticker(pool)} price, {span(chart.millis)}{chart.gapped ? ', with gaps' : ''}{chart.current ? '' : ', out of date'}
    </figcaption>
    <div class="plot">
      <svg
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        role="img"
        aria-label="Sampled prices of {ticker(pool)}{liquidationPrice
          ? `, and the liquidation price of ${price(liquidationPrice, 'up')}`
          : ''}"
      >
        {#if chart.levelY !== undefined}
          <path class="level" d="M0 {chart.levelY}H100" />
        {/if}
        <path class="prices" d={chart.path} />
      </svg>
      {#if liquidationPrice && chart.levelY !== undefined}
        <span class={['label danger', { above: chart.levelY > 80 }]} style:top="{chart.levelY}%">
          Liquidation price {price(liquidationPrice, 'up')}
        </span>
      {/if}
    </div>
    <div class="axis"><span>{label(chart.high)}</span><span>{label(chart.low)}</span></div>
  </figure>
{:else if loaded?.id === id}
  <p class="small">{loaded.history ? 'No price history yet.' : 'The price history is unavailable.'}</p>
{/if}

<style>
figure {
  display: grid;
  grid-template-columns: minmax(0, 1fr) auto;
  gap: var(--s1) var(--s2);
  margin-block: var(--s3);
}
figcaption {
  grid-column: 1 / -1;
}
.axis {
  display: flex;
  flex-direction: column;
  justify-content: space-between;
  text-align: right;
}
.plot {
  position: relative;
  background: var(--field);
  border: solid var(--field);
  border-width: 0.6rem var(--s1);
}
svg {
  display: block;
  width: 100%;
  height: 5rem;
  overflow: visible;
}
path {
  fill: none;
  stroke-width: 2;
  vector-effect: non-scaling-stroke;
}
.prices {
  stroke: var(--accent);
  stroke-linecap: round;
  stroke-linejoin: round;
}
.level {
  stroke: var(--risk);
  stroke-dasharray: 6 4;
}
.label {
  position: absolute;
  left: 0;
}
.above {
  translate: 0 -100%;
}
</style>
