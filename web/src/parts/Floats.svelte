<script lang="ts">
import { net } from '../lib/cluster.svelte.ts'
import { floats } from '../lib/floats.ts'
import { coins, rough } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import Coin from './Coin.svelte'

const { status }: { status: Schemas['Status'] } = $props()
const list = $derived(floats(status, Object.values(net.client?.assets ?? {})))
</script>

<section class="part">
  <header>
    <h2>Floats</h2>
    <small>Operators’ coins for network fees and small Bitcoin payouts</small>
  </header>
  {#if list.length > 0}
    <table>
      <thead>
        <tr>
          <th>Asset</th>
          <th>Vault</th>
          <th class="n">Balance</th>
          <th class="n">Status</th>
        </tr>
      </thead>
      <tbody>
        {#each list as f (`${f.asset.id} ${f.role}`)}
          <tr>
            <th><Coin symbol={f.asset.symbol} chain={f.asset.chain} /></th>
            <td>{f.role}</td>
            <td class="n">
              {rough(f.balance, f.asset)}{#if f.target}
                <small>of {coins(f.target, f.asset)}</small>
              {/if}
            </td>
            <td class="n">
              {#if f.state === 'funded'}
                {f.state}
              {:else}
                <b>{f.state}</b>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {:else}
    <p>The cluster has no floats.</p>
  {/if}
</section>
