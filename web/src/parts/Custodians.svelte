<script lang="ts">
// The coins of the Bitcoin pool that custodians hold. Their addresses are not shown, so that nobody pays them.
import { read } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { stateOfCoin } from '../lib/custodians.ts'
import { explorerUrl } from '../lib/explorer.ts'
import { coins, short, usd } from '../lib/format.ts'
import { count } from '../lib/words.ts'
import Fresh from './Fresh.svelte'

const bitcoin = { symbol: 'BTC', decimals: 8 }
/** The cursors of the pages that lead to the current one, and its own. */
const cursors = $state([''])

const page = live(['markets'], c => read(c, '/v1/custodians', { cursor: cursors.at(-1) ?? '', limit: 20 }))

function turn(next?: string) {
  if (next) cursors.push(next)
  else cursors.pop()
  void page.refresh()
}
</script>

{#if page.value ? page.value.shareBps > 0 || page.value.count > 0 : page.failed}
  <section class="part">
    <h2>Custodians</h2>
    <Fresh of={page}>
      {#snippet children(v)}
        {#if v.count}
          <p>
            {count(v.count, 'custodian')} must return {coins(v.owed, bitcoin, 'up')} when the pool needs it. They hold it under their own
            keys, against collateral, so it counts as lent out.
          </p>
          <table>
            <thead>
              <tr>
                <th>Custodian</th>
                <th class="n">Coin</th>
                <th class="n">Collateral</th>
              </tr>
            </thead>
            <tbody>
              {#each v.placements as p (p.account)}
                {const [txid = '', output] = $derived(p.outpoint?.split(':') ?? [])}
                {const href = $derived(explorerUrl(net.client?.assets.btc?.caip2 ?? '', txid))}
                <tr>
                  <th>
                    <a href="#/account/{p.account}">{short(p.account)}</a>
                    <small class={{ danger: p.phase === 'DEFAULTED' }}>{stateOfCoin(p)}</small>
                  </th>
                  <td class="n anywhere">
                    {coins(p.amount ?? p.owed, bitcoin)}
                    {#if href}
                      <small><a {href} target="_blank" rel="noopener noreferrer">{short(txid)}:{Number(output)}</a></small>
                    {:else if txid}
                      <small>{short(txid)}:{Number(output)}</small>
                    {/if}
                  </td>
                  <td class="n anywhere">{usd(p.collateralValue)}</td>
                </tr>
              {/each}
            </tbody>
          </table>
        {:else}
          <p>No custodian holds a coin. Anybody with enough collateral can become one, with <code>coffer custodian</code>.</p>
        {/if}
        {#if v.next || cursors.length > 1}
          <p class="does">
            <button type="button" disabled={cursors.length === 1} onclick={() => turn()}>Previous</button>
            <button type="button" disabled={!v.next || v.next === cursors.at(-1)} onclick={() => turn(v.next)}>Next</button>
          </p>
        {/if}
      {/snippet}
    </Fresh>
  </section>
{/if}
