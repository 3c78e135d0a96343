<script lang="ts">
// Each asset's reserves beside its liabilities.
import { net, pools } from '../lib/cluster.svelte.ts'
import { amount, ticker } from '../lib/format.ts'
import { reservesOf } from '../lib/reserves.ts'
import type { Schemas } from '../lib/types.ts'
import Coin from './Coin.svelte'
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
            <th class="n desk">Owed to depositors</th>
            <th class="n desk">Lent out</th>
            <th class="n desk">Other</th>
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
                <th><Coin symbol={ticker(p)} chain={p.chain} /></th>
                <td class="n desk">{amount(p.supplied, p)}</td>
                <td class="n desk">− {amount(p.borrowed, p)}</td>
                <td class="n desk">{r.sign} {amount(r.other, p)}</td>
                <td class="n">
                  <span class="phone">
                    <small>{amount(p.supplied, p)} deposits</small>
                    <small>− {amount(p.borrowed, p)} lent out</small>
                    <small>{r.sign} {amount(r.other, p)} other</small>
                  </span>
                  = {amount(r.required, p)}
                </td>
                <td class="n">
                  <b>{amount(held.amount, p)}</b>
                  <small>
                    {#if r.short}
                      <b>{amount(r.short, p, 'up')} missing</b>
                    {:else}
                      {r.covered ? 'covered' : 'not confirmed'}
                    {/if}
                  </small>
                </td>
              </tr>
            {/if}
          {/each}
        </tbody>
      </table>
      <p class="under small">
        Borrowers owe what is lent out. “Other” is mainly the operators’ coins for fees, and transfers that are pending or newer than the
        count. Bitcoin in escrow is not included.
      </p>
    {/snippet}
  </Fresh>
  <Vaults />
</section>
