<script lang="ts">
// A pool's past rates, over a period that the reader chooses.
import { type Pool, read } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { percent } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { failure } from '../lib/words.ts'
import Chart from './Chart.svelte'

const { pool }: { pool: Pool } = $props()
/** Each period with its length and the interval between its points. */
const periods = [
  { name: '1 hour', hours: 1, step: '1m' },
  { name: '24 hours', hours: 24, step: '15m' },
  { name: '30 days', hours: 30 * 24, step: '6h' },
  { name: '365 days', hours: 365 * 24, step: '72h' },
] as const
let period = $state.raw<(typeof periods)[number]>(periods[2])

// The pool is a new object after every refresh, but the history is read again only when its ID or the period changes.
const id = $derived(pool.id)
const history = $derived(
  net.client &&
    read(net.client, '/v1/pools/{id}/history', {
      id,
      step: period.step,
      from: new Date(Date.now() - period.hours * 3_600_000).toISOString(),
    }),
)

// A young cluster has too little history for the default period, so shorter ones are tried until the reader chooses one.
let chosen = false
$effect(() => {
  const [asked, shorter] = [period, periods[periods.indexOf(period) - 1]]
  history?.then(
    past => {
      if (!chosen && period === asked && shorter && past.points.length < 2) period = shorter
    },
    () => undefined, // The template shows the error.
  )
})

const average = (points: Schemas['PoolPoint'][], field: 'supplyApy' | 'borrowApy' | 'utilisation') =>
  (points.reduce((sum, p) => sum + Number(p[field]), 0) / points.length).toFixed(8)
</script>

<section class="part">
  <header>
    <h2>Rate history</h2>
    <select aria-label="Period" bind:value={period} onchange={() => (chosen = true)}>
      {#each periods as p (p.name)}
        <option value={p}>Last {p.name}</option>
      {/each}
    </select>
  </header>
  {#await history}
    <div class="late" aria-busy="true">
      <p class="out">Loading</p>
      <i class="ghost a"></i><i class="ghost b"></i>
    </div>
  {:then past}
    {#if past && past.points.length > 1}
      <Chart {pool} rates={{ over: period.name, of: { [id]: past.points } }} />
      <dl class="rows">
        <dt>Average supply APY</dt>
        <dd>{percent(average(past.points, 'supplyApy'))}</dd>
        <dt>Average borrow APY</dt>
        <dd>{percent(average(past.points, 'borrowApy'), 'up')}</dd>
        <dt>Average utilization</dt>
        <dd>{percent(average(past.points, 'utilisation'))}</dd>
      </dl>
    {:else}
      <p>This node has too little history to draw this period.{period === periods[0] ? '' : ' Choose a shorter one.'}</p>
    {/if}
  {:catch error}
    <p class="says" role="status">{failure(error)}</p>
  {/await}
</section>

<style>
select {
  width: auto;
  min-height: 1.625rem;
}
</style>
