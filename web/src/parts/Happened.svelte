<script lang="ts">
// What happened to an account, newest first.
import { coins, when } from '../lib/format.ts'
import { activity } from '../lib/states.ts'
import type { Schemas } from '../lib/types.ts'
import { which } from '../lib/words.ts'

const { rows }: { rows: Schemas['Activity'][] } = $props()
const coin = (a: Schemas['Activity']) => ({ ...a, symbol: a.symbol ?? '', decimals: a.decimals ?? 0 })
</script>

{#if rows.length === 0}
  <p>No activity yet. A deposit appears once it is in a block.</p>
{:else}
  <table>
    <thead>
      <tr>
        <th>Time</th>
        <th>Type</th>
        <th class="n">Amount</th>
      </tr>
    </thead>
    <tbody>
      <!-- One transaction can pay several addresses, so IDs are not unique. -->
      {#each rows as a, i (i)}
        <tr>
          <td>{when(a.time)}</td>
          <td>
            {#if a.outflow && a.kind !== 'supply' && a.kind !== 'repay'}
              <a href="#/payout/{a.outflow}">{activity(a).what}</a>
            {:else}
              {activity(a).what}
            {/if}
            <small class="anywhere">{activity(a).state}</small>
          </td>
          <td class="n">
            {a.symbol ? coins(a.amount, coin(a), a.tokenReturn ? 'up' : 'down') : ''}<small
              >{a.tokenReturn ? 'fee' : ''}{which(coin(a))}</small
            >
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}
