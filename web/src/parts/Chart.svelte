<script lang="ts">
// A chart of a pool's past borrow and supply rates.
import type { Pool } from 'coffer-sdk'
import { day, percent, when } from '../lib/format.ts'
import { path, type Rates } from '../lib/rates.ts'

const { pool, rates }: { pool: Pool; rates: Rates } = $props()
const points = $derived(rates.of[pool.id] ?? [])
const paid = $derived([...points.map(p => Number(p.borrowApy)), Number(pool.borrowApy)])
const earned = $derived([...points.map(p => Number(p.supplyApy)), Number(pool.supplyApy)])
/** The percentage between two grid lines, chosen so that three intervals cover the highest rate. */
const unit = $derived([0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100].find(u => (3 * u) / 100 >= Math.max(...paid)) ?? 500)
const top = $derived((3 * unit) / 100)
const height = 15 // rem
const at = (v: string) => height * (1 - Math.min(Number(v) / top, 1))
/** The two labels must not overlap. */
const low = $derived(Math.max(at(pool.supplyApy), 2.75))
const high = $derived(Math.min(at(pool.borrowApy), low - 2.75))
const first = $derived(points[0]?.time)
</script>

<figure class="chart">
  <svg
    viewBox="0 0 300 180"
    preserveAspectRatio="none"
    role="img"
    aria-label="Interest rate history. The supply APY is now {percent(pool.supplyApy)}, and the borrow APY is {percent(
      pool.borrowApy,
      'up',
    )}."
  >
    <path class="grid" d="M0 0H300M0 60H300M0 120H300M0 180H300" vector-effect="non-scaling-stroke" />
    <path class="pay" d={path(paid, 300, 180, top)} vector-effect="non-scaling-stroke" />
    <path class="get" d={path(earned, 300, 180, top)} vector-effect="non-scaling-stroke" />
  </svg>
  {#each [3, 2, 1, 0] as n (n)}
    <span class="y small" style:top="{(height * (3 - n)) / 3}rem">{Number((n * unit).toFixed(1))}%</span>
  {/each}
  <span class="e" style:top="{high}rem"><b>{percent(pool.borrowApy, 'up')}</b><br><small>Borrow APY</small></span>
  <span class="e" style:top="{low}rem"><b>{percent(pool.supplyApy)}</b><br><small>Supply APY</small></span>
  {#if first}
    <span class="x small x1">{rates.over.endsWith('days') ? day(first) : when(first)}</span>
  {/if}
  <span class="x small x2">now</span>
</figure>
