<script lang="ts">
// How a loan's collateral and debt came to their current amounts.
import type { Pool } from 'coffer-sdk'
import { ticker } from '../lib/format.ts'
import { balanceRows, type Summary } from '../lib/story.ts'
import { which } from '../lib/words.ts'

const { summary, pools, borrowed }: { summary: Summary; pools: Pool[]; borrowed: string } = $props()

/** A balance of the borrowed asset is an overpayment, which the page lists separately. */
const balances = $derived(summary.balances.filter(b => b.side === 'debt' || b.pool !== borrowed))
</script>

{#each balances as balance, i (i)}
  {const pool = $derived(pools.find(p => p.id === balance.pool))}
  {#if pool}
    {const table = $derived(balanceRows(balance, pool.decimals))}
    <section class="part">
      <header>
        <h2>{balance.side === 'debt' ? 'Debt' : 'Collateral'} in {ticker(pool)}{which(pool)}</h2>
      </header>
      <table>
        <tbody>
          {#each table.rows as row, j (j)}
            <tr>
              <th scope="row">{row.label}</th>
              <td class="n">{row.amount}</td>
            </tr>
          {/each}
        </tbody>
        <tfoot>
          <tr>
            <th scope="row">{balance.side === 'debt' ? 'Owed now' : 'Left in the loan'}</th>
            <td class="n"><b>{table.total}</b></td>
          </tr>
        </tfoot>
      </table>
    </section>
  {/if}
{/each}
{#if !summary.complete}
  <p class="says">This node’s history lacks part of this loan, so interest or liquidations may be missing here.</p>
{/if}
