<script lang="ts">
// The table of all pools. For a lender, it leaves out what concerns borrowers, and has a button in each row.
import type { Pool } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { coins, percent, price, rough, span, ticker } from '../lib/format.ts'
import { available, worth } from '../lib/markets.ts'
import { path, type Rates, rates } from '../lib/rates.ts'
import { supplied } from '../lib/supplied.ts'
import { chainName, refusal } from '../lib/words.ts'
import Coin from './Coin.svelte'

const { pools, onsupply }: { pools: Pool[]; onsupply?: (pool: string) => void } = $props()
let past = $state.raw<Rates>()
$effect(() => {
  if (net.client) void rates(net.client).then(r => (past = r))
})
const line = (p: Pool) => {
  const values = [...(past?.of[p.id] ?? []), p].map(x => Number(onsupply ? x.supplyApy : x.borrowApy))
  return values.length > 2 ? path(values, 90, 18, Math.max(...values)) : ''
}
const blocked = (p: Pool) => p.blocks.find(b => b.operation === 'borrow')
</script>

<section class="part">
  <header>
    <h2>{onsupply ? 'Assets to supply' : 'Markets'}</h2>
    <small>{worth(pools, p => p.supplied)} supplied · {worth(pools, p => p.borrowed)} borrowed · Variable rates</small>
  </header>
  <table>
    <thead>
      <tr>
        <th>Asset</th>
        {#if onsupply}
          <th class="n total">Total supplied</th>
          <th class="n desk">Available to withdraw</th>
        {:else}
          <th class="n desk">Price</th>
          <th class="n desk">Total supplied</th>
          <th class="n desk">Total borrowed</th>
          <th class="n">Available to borrow</th>
          <th class="n desk">Supply APY</th>
        {/if}
        <th class="n">{onsupply ? 'Supply' : 'Borrow'} APY{past && pools.some(line) ? ` (last ${past.over})` : ''}</th>
        {#if onsupply}
          <th><span class="out">Actions</span></th>
        {/if}
      </tr>
    </thead>
    <tbody>
      {#each pools as p (p.id)}
        <tr>
          <th>
            <a href="#/market/{p.id}"><Coin symbol={ticker(p)} chain={p.chain} /></a>
            {#if Number(p.deficit) > 0}
              <small>Deficit: {coins(p.deficit, p, 'up')}</small>
            {/if}
          </th>
          {#if onsupply}
            <td class="n total">{rough(supplied(p.supplied, p), p)}<small>{worth([p], x => x.supplied)}</small></td>
            <td class="n desk">{rough(p.cash, p)}<small>{worth([p], x => x.cash)}</small></td>
          {:else}
            <td class={['n desk', { old: p.price?.stale }]}>
              {p.price ? price(p.price.low) : '–'}{#if p.price?.stale}
                <small>{span(p.price.ageSeconds * 1000)} old</small>
              {/if}
            </td>
            <td class="n desk">{rough(supplied(p.supplied, p), p)}<small>{worth([p], x => x.supplied)}</small></td>
            <td class="n desk">{rough(p.borrowed, p)}<small>{worth([p], x => x.borrowed)}</small></td>
            <td class="n">
              {#if blocked(p)}
                Unavailable<small>{Number(p.cash) > 0 ? refusal(blocked(p)?.code ?? '') : 'The pool has no liquidity.'}</small>
              {:else}
                {rough(available(p), p)}<small>{worth([p], available)}</small>
              {/if}
            </td>
            <td class="n desk">{percent(p.supplyApy)}</td>
          {/if}
          <td class="n">
            <strong>{onsupply ? percent(p.supplyApy) : percent(p.borrowApy, 'up')}</strong>{#if line(p)}
              <svg class="spark" viewBox="0 -3 90 24" preserveAspectRatio="none" aria-hidden="true"><path d={line(p)} /></svg>
            {/if}
          </td>
          {#if onsupply}
            <td class="n">
              <button type="button" aria-label="Supply {ticker(p)} on {chainName(p.chain)}" onclick={() => onsupply(p.id)}>Supply</button>
            </td>
          {/if}
        </tr>
      {/each}
    </tbody>
  </table>
</section>

<style>
a {
  text-decoration: none;
}
a :global(b) {
  text-decoration: underline;
}
/* The smallest phones have no room for a fourth column. */
@media (max-width: 23rem) {
  .total {
    display: none;
  }
}
</style>
