<script lang="ts">
// Overpayments, collateral of finished loans and suspended deposits, each with the form that pays it out.
import type { Coffer } from 'coffer-sdk'
import { openPanels } from '../lib/draft.svelte.ts'
import { coins, short, ticker } from '../lib/format.ts'
import { claimables, type Holding } from '../lib/portfolio.ts'
import type { Pool } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { chainName } from '../lib/words.ts'
import ConnectOwner from './ConnectOwner.svelte'
import Entry from './Entry.svelte'
import PositionForm from './PositionForm.svelte'

const { c, pools, holdings }: { c: Coffer; pools: Pool[]; holdings: Holding[] } = $props()
const items = $derived(holdings.flatMap(h => claimables(h, pools)))
const open = $derived(openPanels.claimables)
</script>

{#if items.length > 0}
  <section class="part">
    <h2>To withdraw or claim</h2>
    {#each items as { id, account, pool, name, amount, advice, action: verb } (id)}
      <Entry>
        <p><strong>{name}: {coins(amount, pool)}</strong> on {chainName(pool.chain)}</p>
        <p class="small">
          {#if account.loan}
            <a href="#/loan/{account.id}">Loan {short(account.id)}</a> ·
          {/if}
          {advice}
        </p>
        {#snippet action()}
          {#if verb && account.controllers.length > 0}
            <button type="button" aria-expanded={open === id} onclick={() => (openPanels.claimables = open === id ? '' : id)}>
              {verb} {ticker(pool)}
            </button>
          {/if}
        {/snippet}
        {#snippet form()}
          {#if open === id && verb && account.controllers.includes(wallet.current?.signer ?? '')}
            <PositionForm {c} {account} {pool} action={verb} close={() => (openPanels.claimables = '')} />
          {:else if open === id && verb}
            <ConnectOwner controllers={account.controllers} />
          {/if}
        {/snippet}
      </Entry>
    {/each}
  </section>
{/if}
