<script lang="ts">
// An account's pending deposits, and those that cannot currently be credited.
import type { Coffer } from 'coffer-sdk'
import { coins, exact } from '../lib/format.ts'
import { isOnItsWay, isStuck } from '../lib/position.ts'
import { activity } from '../lib/states.ts'
import { unlistedToken, wasReturned } from '../lib/token-return.ts'
import type { Schemas } from '../lib/types.ts'
import { onNetwork, sentence, which } from '../lib/words.ts'
import Tx from './Tx.svelte'

const { c, account, activities }: { c: Coffer; account: string; activities: Schemas['Activity'][] } = $props()

const groups = $derived([
  { heading: 'Transfers on their way', note: 'Do not send them again', rows: activities.filter(isOnItsWay) },
  { heading: 'Transfers that are not credited', note: '', rows: activities.filter(a => isStuck(a) && !wasReturned(a, activities)) },
])
</script>

{#each groups as { heading, note, rows } (heading)}
  {#if rows.length > 0}
    <section class="part">
      <header>
        <h2>{heading}</h2>
        <small>{note}</small>
      </header>
      {#each rows as a (a.id)}
        {const asset = $derived(c.assets[a.pool ?? ''])}
        <div class="item anywhere">
          <p>
            <b>{asset ? coins(a.amount, asset) + which(asset) : 'A transfer'}</b>
            to the loan’s {a.kind === 'repay' ? 'repayment' : 'collateral'} address.
            {#if asset && a.shortfall?.topUp}
              It is too small to be credited alone. It is credited together with your next transfer to that address, which must be at least
              {exact(a.shortfall.missing ?? '0', asset)}{onNetwork(asset)}.
            {:else}
              {sentence(activity(a).state)}
            {/if}
          </p>
          {#if unlistedToken(a)}
            <p class="small"><a href="#/return/{account}">Return an unlisted token</a></p>
          {/if}
          {#if asset && a.txid && a.state !== 'SEEN' && !a.txid.includes('@')}
            <p class="small">Transaction <Tx chain={asset.caip2} token={asset.token} txid={a.txid} /></p>
          {/if}
        </div>
      {/each}
    </section>
  {/if}
{/each}
