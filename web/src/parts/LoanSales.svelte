<script lang="ts">
// Each liquidation, sale of collateral and write-off of a loan, newest first.
import type { Pool } from 'coffer-sdk'
import { coins, price, ticker, when } from '../lib/format.ts'
import type { Summary } from '../lib/story.ts'

const { sales, pools }: { sales: Summary['sales']; pools: Pool[] } = $props()
</script>

{#each sales as sale, i (i)}
  {const debt = $derived(pools.find(p => p.id === sale.debtPool))}
  {const collateral = $derived(pools.find(p => p.id === sale.collateralPool))}
  {const sold = $derived(sale.kind === 'sold')}
  {const writtenOff = $derived(sale.kind === 'written-off')}
  <section class="part">
    <header>
      <h2>{sold ? 'Sale of collateral' : writtenOff ? 'Write-off' : 'Liquidation'}</h2>
      <small>{when(sale.time)}</small>
    </header>
    <dl class="rows">
      {#if debt}
        <dt>Debt {writtenOff ? 'written off' : 'cleared'}</dt>
        <dd>{coins(sale.debt, debt)}</dd>
      {/if}
      {#if collateral && sale.collateral}
        <dt>Collateral {sold ? 'sold' : 'taken'}</dt>
        <dd>{coins(sale.collateral, collateral, 'up')}</dd>
        {#if sale.penalty}
          <dt>Of which {sold ? 'discount' : 'penalty'}</dt>
          <dd>{coins(sale.penalty, collateral, 'up')}</dd>
        {/if}
        {#if sale.price}
          <dt>{ticker(collateral)} price</dt>
          <dd>{price(sale.price)}</dd>
        {/if}
      {/if}
    </dl>
  </section>
{/each}
