<script lang="ts">
// The oracle prices in the ledger, and the health of each node's own price sources.
import { net } from '../lib/cluster.svelte.ts'
import { price, span, ticker } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { plain } from '../lib/words.ts'
import Coin from './Coin.svelte'

/** `status` is the most recent view of the ledger, and `nodes` are the statuses of all nodes that respond. */
const { status, nodes }: { status: Schemas['Status']; nodes: Schemas['Status'][] } = $props()
const assets = $derived(Object.values(net.client?.assets ?? {}))

/** One sentence for each source that is not working. */
function problems(sources: Schemas['PriceSource'][]): string[] {
  return sources
    .filter(s => s.failing.length > 0)
    .map(s => plain(`${s.name} is failing for ${s.quoting.length > 0 ? s.failing.join(', ') : 'all assets'}`))
}
const healthy = (s: Schemas['PriceSource']) => s.quoting.length > 0 && s.failing.length === 0
</script>

<section class="part">
  <header>
    <h2>Oracle prices</h2>
    <small>Computed from the members’ reports</small>
  </header>
  <table>
    <thead>
      <tr>
        <th>Asset</th>
        <th class="n">Price</th>
        <th class="n">Reports used</th>
      </tr>
    </thead>
    <tbody>
      {#each assets as a (a.id)}
        {const p = $derived(status.prices[a.id])}
        <tr>
          <th><Coin symbol={ticker(a)} chain={a.chain} /></th>
          <td class="n">
            {#if p}
              {price(p.low)}
              {#if p.stale || p.suspect}
                <b>{p.stale ? 'out of date' : 'unconfirmed'}</b>
              {/if}
              <small>{span(p.ageSeconds * 1000)} ago</small>
            {:else}
              <b>No price yet</b>
            {/if}
          </td>
          <td class="n">{p?.reporters.length ?? 0}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</section>
<section class="part">
  <header>
    <h2>Price sources</h2>
    <small>A node needs three sources to report a price</small>
  </header>
  <dl class="rows">
    {#each nodes as node, i (i)}
      {const sources = $derived(node.local.priceSources)}
      <dt>{node.name}</dt>
      <dd>
        {#if sources}
          {sources.filter(healthy).length} of {sources.length} healthy
          <small
            >{plain(
              sources
                .filter(healthy)
                .map(s => s.name)
                .join(', '),
            )}</small
          >
          {#each problems(sources) as problem, j (j)}
            <small><b>{problem}</b></small>
          {/each}
        {:else}
          Not reported by this node
        {/if}
      </dd>
    {/each}
  </dl>
</section>

<style>
dt {
  white-space: nowrap;
}
</style>
