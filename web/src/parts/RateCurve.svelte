<script lang="ts">
// The borrow APR as a function of utilization, with the pool's current point on it.
import type { Pool } from 'coffer-sdk'
import { bps, percent } from '../lib/format.ts'
import { corners } from '../lib/markets.ts'
import type { Schemas } from '../lib/types.ts'

const { pool, model }: { pool: Pool; model: Schemas['RateModel'] } = $props()
const points = $derived(corners(model))
/** The top of the scale in basis points. It is a multiple of 3%, so that the grid lines have whole numbers. */
const top = $derived(Math.max(Math.ceil(points[2].rate / 300), 1) * 300)
const x = (utilization: number) => `${utilization / 100}%`
const y = (rate: number) => `${100 - (100 * rate) / top}%`
const segments = $derived([
  [points[0], points[1]],
  [points[1], points[2]],
] as const)
const now = $derived({ utilization: Number(pool.utilisation) * 10_000, rate: Number(pool.borrowRate) * 10_000 })
</script>

<figure class="chart">
  <svg role="img" aria-label="The borrow APR by utilization. The figures are listed below.">
    {#each [0, 1, 2, 3] as n (n)}
      <line class="grid" x1="0" x2="100%" y1={y((top * n) / 3)} y2={y((top * n) / 3)} />
    {/each}
    <line class="optimal" x1={x(points[1].utilization)} x2={x(points[1].utilization)} y1="0" y2="100%" />
    {#each segments as [from, to], i (i)}
      <line class="pay" x1={x(from.utilization)} y1={y(from.rate)} x2={x(to.utilization)} y2={y(to.rate)} />
    {/each}
    <circle cx={x(now.utilization)} cy={y(now.rate)} r="7" />
  </svg>
  {#each [0, 1, 2, 3] as n (n)}
    <span class="y small" style:top="{15 - 5 * n}rem">{bps((top * n) / 3)}</span>
  {/each}
  <span class="x small x1">0% utilization</span>
  <span class="x small x2">100%</span>
</figure>
<dl class="rows">
  <dt><i></i> Now, at {percent(pool.utilisation)} utilization</dt>
  <dd><strong>{percent(pool.borrowRate, 'up')}</strong></dd>
  {#each points as p, i (i)}
    <dt>At {bps(p.utilization)}{i === 1 ? ', the optimal utilization' : ''}</dt>
    <dd>{bps(p.rate)}</dd>
  {/each}
</dl>

<style>
.chart {
  padding-right: var(--s2);
}
.x2 {
  right: var(--s2);
}
svg {
  overflow: visible;
}
.optimal {
  stroke: var(--edge);
  stroke-dasharray: 3 4;
}
circle {
  fill: var(--accent);
  stroke: var(--paper);
  stroke-width: 2;
}
i {
  display: inline-block;
  width: 0.75rem;
  height: 0.75rem;
  border-radius: 50%;
  background: var(--accent);
}
</style>
