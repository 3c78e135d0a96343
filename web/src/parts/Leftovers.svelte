<script lang="ts">
// Coins in a simple loan's account that are not the collateral of an open loan: overpayments, suspended deposits, and whatever an
// automatic return left behind. Each comes with the way to get it back.
import type { Pool } from 'coffer-sdk'
import { openPanels } from '../lib/draft.svelte.ts'
import { coins, ticker } from '../lib/format.ts'
import { leftovers } from '../lib/leftovers.ts'
import type { Schemas } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { which } from '../lib/words.ts'
import ConnectOwner from './ConnectOwner.svelte'
import PayOut from './PayOut.svelte'

const { account, activities, pools }: { account: Schemas['Account']; activities: Schemas['Activity'][]; pools: Pool[] } = $props()

const panel = $derived(`leftovers ${account.id}`)
const opened = $derived(openPanels[panel])
const rows = $derived(leftovers(account, activities, pools))
const own = $derived(account.controllers.includes(wallet.current?.signer ?? ''))
</script>

{#if rows.length > 0}
  <section class="part">
    <h2>Other funds in this loan</h2>
    {#each rows as row (row.id)}
      <div class="item">
        <p><b>{row.name}: {coins(row.amount, row.pool)}{which(row.pool)}.</b> {row.advice}</p>
        {#if row.outflow}
          <p class="does"><a class="button" href="#/payout/{row.outflow}">Track the {ticker(row.pool)} payout</a></p>
        {:else if row.action}
          <p class="does">
            <button type="button" aria-expanded={opened === row.id} onclick={() => (openPanels[panel] = opened === row.id ? '' : row.id)}>
              {row.action} {ticker(row.pool)}
            </button>
          </p>
          {#if opened === row.id && own}
            <PayOut action={row.action} account={account.id} health={account.health} pool={row.pool} most={row.most} />
          {:else if opened === row.id}
            <ConnectOwner controllers={account.controllers} />
          {/if}
        {/if}
      </div>
    {/each}
  </section>
{/if}

<style>
.does {
  margin-block: var(--s2);
}
</style>
