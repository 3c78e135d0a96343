<script lang="ts">
// Deposits and payouts that have not finished yet.
import { type Coffer, read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { openPanels } from '../lib/draft.svelte.ts'
import { coins } from '../lib/format.ts'
import { type Holding, transfers } from '../lib/portfolio.ts'
import { activity } from '../lib/states.ts'
import { unlistedToken } from '../lib/token-return.ts'
import type { Pool } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { which } from '../lib/words.ts'
import Entry from './Entry.svelte'
import PositionForm from './PositionForm.svelte'
import Tx from './Tx.svelte'

const { c, pools, holdings }: { c: Coffer; pools: Pool[]; holdings: Holding[] } = $props()
const items = $derived(holdings.flatMap(h => transfers(h).map(transfer => ({ account: h.account, transfer }))))
const cluster = live(['cluster'], c => read(c, '/v1/cluster'))
const open = $derived(openPanels.transfers)
</script>

{#if items.length > 0}
  <section class="part">
    <h2>Transfers on their way</h2>
    <!-- One transaction can pay several addresses, so IDs are not unique. -->
    {#each items as { account, transfer }, i (i)}
      {const key = $derived(`${account.id} ${transfer.id}`)}
      {const asset = $derived(c.assets[transfer.pool ?? ''])}
      {const pool = $derived(pools.find(p => p.id === transfer.pool))}
      {const own = $derived(account.controllers.includes(wallet.current?.signer ?? ''))}
      {const missing = $derived(own && transfer.shortfall?.topUp ? transfer.shortfall.missing : undefined)}
      {const unlisted = $derived(unlistedToken(transfer))}
      <Entry>
        <p>
          <strong
            >{activity(transfer).what}{asset && !transfer.tokenReturn ? ` of ${coins(transfer.amount, asset)}${which(asset)}` : ''}</strong
          >
        </p>
        <p class="small">
          {activity(transfer).state}
          {#if asset && transfer.txid && transfer.state !== 'SEEN' && !transfer.txid.includes('@')}
            · <Tx chain={asset.caip2} txid={transfer.txid} token={asset.token} brief />
          {/if}
        </p>
        {#snippet action()}
          {#if transfer.id.startsWith('outflow:')}
            <a class="button" href="#/payout/{transfer.outflow}">Track {transfer.tokenReturn ? 'return' : 'payout'}</a>
          {:else if unlisted && cluster.value?.chains.some(chain => chain.tokenReturns)}
            <a class="button" href="#/return/{account.id}">Return token</a>
          {:else if account.loan}
            <a class="button" href="#/loan/{account.id}">View loan</a>
          {:else if missing}
            <button type="button" aria-expanded={open === key} onclick={() => (openPanels.transfers = open === key ? '' : key)}>
              Complete deposit
            </button>
          {/if}
        {/snippet}
        {#snippet form()}
          {#if open === key && pool && missing}
            <PositionForm
              {c}
              {account}
              {pool}
              {missing}
              action={transfer.kind === 'repay' ? 'Repay' : 'Supply'}
              close={() => (openPanels.transfers = '')}
            />
          {/if}
        {/snippet}
      </Entry>
    {/each}
  </section>
{/if}
