<script lang="ts">
// Each asset's reserves beside its liabilities.
import { net, pools } from '../lib/cluster.svelte.ts'
import { amount, ticker, when } from '../lib/format.ts'
import { reservesOf } from '../lib/reserves.ts'
import type { Schemas } from '../lib/types.ts'
import Coin from './Coin.svelte'
import Custodians from './Custodians.svelte'
import Fresh from './Fresh.svelte'
import Vaults from './Vaults.svelte'

const { custody }: { custody: Schemas['Custody'][] } = $props()
const all = pools()
</script>

<section class="part">
  <header>
    <h2>Reserves</h2>
    <small>Counted on the chains by the operators</small>
  </header>
  <Fresh of={all} rows={5}>
    {#snippet children(list)}
      <table>
        <thead>
          <tr>
            <th>Asset</th>
            <th class="n">Must be held</th>
            <th class="n">Held</th>
          </tr>
        </thead>
        <tbody>
          {#each list as p (p.id)}
            {const held = $derived(net.client?.assets[p.id] && custody.find(x => x.asset === p.id))}
            {#if held}
              {const r = $derived(reservesOf(held, p, net.now))}
              <tr>
                <th>
                  <Coin symbol={ticker(p)} chain={p.chain} />
                  {#if Number(p.deficit) > 0}
                    <small class="danger">Deficit now: {amount(p.deficit, p, 'up')}</small>
                  {/if}
                </th>
                {#if held.height > 0}
                  <td class="n anywhere">{amount(r.required, p)}<small>{r.counted ? `counted ${when(r.counted)}` : ''}</small></td>
                  <td class="n anywhere">
                    <b>{amount(held.amount, p)}</b>
                    {#if Number(held.missing) > 0}
                      <small class="danger">{amount(held.missing, p, 'up')} missing</small>
                    {:else if Number(p.deficit) === 0}
                      <small>{r.covered ? 'covered' : 'not confirmed'}</small>
                    {/if}
                  </td>
                {:else}
                  <td class="n" colspan="2">Not counted yet</td>
                {/if}
              </tr>
            {/if}
          {/each}
        </tbody>
      </table>
      <p class="under small">
        What must be held is mainly the deposits that are not lent out, and the operators’ coins for fees. Transfers after the count and
        bitcoin in escrow are not included.
      </p>
    {/snippet}
  </Fresh>
  <Vaults />
</section>
<Custodians />
