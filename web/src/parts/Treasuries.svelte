<script lang="ts">
// The balance, income and gas costs of each pool's treasury, and the offers that refill the floats.
import { read, toDecimal, toUnits } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { amount, bps, coins, ticker } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { plain, sentence } from '../lib/words.ts'
import Coin from './Coin.svelte'
import Fresh from './Fresh.svelte'

const treasuries = live(['cluster', 'markets'], c => read(c, '/v1/treasury'))
const asset = (id: string) => net.client?.assets[id]
const income = (t: Schemas['Treasury']) => toDecimal(toUnits(t.interestIncome, t.decimals) + toUnits(t.feeIncome, t.decimals), t.decimals)
</script>

<section class="part">
  <header>
    <h2>Treasuries</h2>
    <small>Operators are paid from the net income by vote</small>
  </header>
  <Fresh of={treasuries}>
    {#snippet children(all)}
      <table>
        <thead>
          <tr>
            <th>Pool</th>
            <th class="n">Balance</th>
            <th class="n roomy">Income</th>
            <th class="n roomy">Gas costs</th>
            <th class="n desk">Losses</th>
            <th class="n desk">Paid by votes</th>
            <th class="n desk">Payable</th>
          </tr>
        </thead>
        <tbody>
          {#each all.pools as t (t.pool)}
            <tr>
              <th><Coin symbol={ticker(t)} chain={asset(t.pool)?.chain ?? ''} /></th>
              <td class="n">{amount(t.treasuryBalance, t)}</td>
              <td class="n roomy">{amount(income(t), t)}</td>
              <td class="n roomy">{amount(t.gasCosts, t)}</td>
              <td class="n desk">{amount(t.losses, t)}</td>
              <td class="n desk">{amount(t.paidByVotes, t)}</td>
              <td class="n desk">{amount(t.blocked ? '0' : t.payable, t)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#each all.pools.filter(t => t.blocked) as t (t.pool)}
        <p class="small">The {t.pool} treasury cannot pay now. {sentence(plain(t.blocked ?? ''))}</p>
      {/each}
      {#each all.floatOffers ?? [] as o (o.pool)}
        {@const [token, coin] = [asset(o.pool), asset(o.coinPool)]}
        {#if token && coin}
          <p class="small">
            Float offer: {coins(o.amount, token)} is for sale for {coins(o.cost, coin, 'up')}, at a discount of {bps(o.discountBps)}.
          </p>
        {/if}
      {/each}
    {/snippet}
  </Fresh>
</section>
