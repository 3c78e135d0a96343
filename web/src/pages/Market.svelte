<script lang="ts">
// One pool: its totals, rates, collateral parameters and limits.
import type { Pool } from 'coffer-sdk'
import { pools } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { bps, coins, percent, price, rough, span, ticker } from '../lib/format.ts'
import { available, worth } from '../lib/markets.ts'
import { route } from '../lib/route.svelte.ts'
import { supplied } from '../lib/supplied.ts'
import { chainName, refusal } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Icon from '../parts/Icon.svelte'
import MarketTable from '../parts/MarketTable.svelte'
import RateCurve from '../parts/RateCurve.svelte'
import RateHistory from '../parts/RateHistory.svelte'
import ThresholdCut from '../parts/ThresholdCut.svelte'

const all = pools()
const pool = $derived(all.value?.find(p => p.id === route.id))
const totals: [string, (p: Pool) => string][] = [
  ['Total supplied', p => supplied(p.supplied, p)],
  ['Total borrowed', p => p.borrowed],
  ['Liquidity for new loans', available],
]
const operations = { supply: 'Supplying', withdraw: 'Withdrawing', borrow: 'Borrowing' }
</script>

<svelte:head><title>{pool ? `${ticker(pool)} market` : 'Markets'} · Coffer</title></svelte:head>

{#snippet cap(name: string, p: Pool, limit: string, headroom: string | undefined)}
  <dt>{name}</dt>
  <dd>
    {#if headroom === undefined}
      No cap
    {:else}
      {coins(limit, p)}<small>{coins(headroom, p)} remaining</small>
    {/if}
  </dd>
{/snippet}

<h1>
  {#if pool}
    <b><Icon symbol={ticker(pool)} /> {ticker(pool)}</b> on {chainName(pool.chain)}
  {:else if all.value && route.id}
    Market <b>not found</b>.
  {:else}
    {#if route.id}
      Market
    {:else}
      Choose a <b>market</b>.
    {/if}
  {/if}
</h1>
<Fresh of={all} rows={6}>
  {#snippet children(list)}
    {#if pool}
      <p class="lead">
        Lenders earn <strong>{percent(pool.supplyApy)} APY</strong>, and borrowers pay <strong>{percent(pool.borrowApy, 'up')} APY</strong>.
        Both rates are variable.
      </p>
      <p class="does">
        <a class="button main" href="#/earn" onclick={() => Object.assign(draft('earn', {}), { chosen: pool.id, doing: 'deposit' })}
          >Supply</a
        >
        <a class="button" href="#/">Borrow</a>
      </p>
      {#each pool.blocks as b (b.operation)}
        <p class="says">{operations[b.operation]} is unavailable. {refusal(b.code)}</p>
      {/each}
      {#if Number(pool.deficit) > 0}
        <p class="says">This pool has a deficit: {coins(pool.deficit, pool, 'up')} of losses has not been covered yet.</p>
      {/if}
      <div class="facts">
        {#each totals as [name, amount] (name)}
          <p class="part"><b>{worth([pool], amount)}</b><small>{name}: {rough(amount(pool), pool)}&nbsp;{ticker(pool)}</small></p>
        {/each}
        <p class="part"><b>{percent(pool.utilisation)}</b><small>Utilization: the share that is lent out</small></p>
      </div>
      <div class="two even">
        <section class="part">
          <header><h2>As collateral</h2></header>
          <dl class="rows">
            <dt>Oracle price</dt>
            <dd>
              {#if pool.price}
                {price(pool.price.low)}
                <small>{pool.price.stale ? 'Out of date: updated' : 'Updated'} {span(pool.price.ageSeconds * 1000)} ago</small>
              {:else}
                No price yet
              {/if}
            </dd>
            <dt>Loan-to-value limit<small>The most that you can borrow against its value</small></dt>
            <dd>{bps(pool.ltvBps)}</dd>
            <dt>Liquidation threshold<small>You can be liquidated if your debt exceeds this share</small></dt>
            <dd>{bps(pool.liquidationThresholdBps)}</dd>
            <dt>Liquidation penalty<small>The liquidation bonus, which you pay on top of the debt repaid</small></dt>
            <dd>{bps(pool.liquidationBonusBps - 10_000)}</dd>
          </dl>
          <ThresholdCut after={pool.thresholdCut && { cuts: [pool.thresholdCut], healthFactorShown: null }} pools={[pool]} />
        </section>
        <section class="part">
          <header><h2>Limits and reserves</h2></header>
          <dl class="rows">
            {@render cap('Supply cap', pool, pool.supplyCap, pool.supplyHeadroom)}
            {@render cap('Borrow cap', pool, pool.borrowCap, pool.borrowHeadroom)}
            <dt>Minimum loan</dt>
            <dd>{coins(pool.minBorrow, pool, 'up')}</dd>
            <dt>Reserve factor<small>The share of interest that goes to the treasury</small></dt>
            <dd>{bps(pool.reserveFactorBps)}</dd>
            <dt>
              First-loss cover<small>The share of deposits that is <a href="#/safety">covered against bad debt</a></small>
            </dt>
            <dd>{bps(pool.coverBps, 'down')}</dd>
          </dl>
        </section>
        <section class="part">
          <header>
            <h2>Rate curve</h2>
            <small>Borrow APR, without compounding</small>
          </header>
          {#if pool.rateModel}
            <RateCurve {pool} model={pool.rateModel} />
          {/if}
        </section>
        <RateHistory {pool} />
      </div>
    {:else}
      <MarketTable pools={list} />
    {/if}
  {/snippet}
</Fresh>

<style>
h1 :global(svg) {
  width: 0.9em;
  height: 0.9em;
  vertical-align: -0.1em;
}
dd {
  min-width: 6.5rem;
  white-space: nowrap;
}
dd small {
  white-space: normal;
}
</style>
