<script lang="ts">
// One account in full: its positions, offers, activity and security settings.
import { accountOf, type Coffer, read, summary as readSummary } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { openPanels } from '../lib/draft.svelte.ts'
import { bps, coins, percent, ticker, usd } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { type Holding, hasDebt } from '../lib/portfolio.ts'
import { balance } from '../lib/supplied.ts'
import type { Pool } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import BorrowForm from './BorrowForm.svelte'
import Coin from './Coin.svelte'
import Earned from './Earned.svelte'
import Happened from './Happened.svelte'
import PositionForm, { type PositionAction } from './PositionForm.svelte'
import Proof from './Proof.svelte'
import Security from './Security.svelte'
import Statement from './Statement.svelte'
import SupplyLimits from './SupplyLimits.svelte'
import Warnings from './Warnings.svelte'

const { c, pools, holding }: { c: Coffer; pools: Pool[]; holding: Holding } = $props()

const cluster = live(['cluster'], c => read(c, '/v1/cluster'))
const account = $derived(holding.account)
const summary = live([], c => readSummary(c, account.id))
const health = $derived(account.health)
const signer = $derived(wallet.current?.signer ?? '')
const own = $derived(account.controllers.includes(signer))
/** Deposits to an unsigned loan are offered only on its own page, beneath the addresses that it pays. */
const unsigned = $derived(Boolean(account.loan?.receipt))
const indebted = $derived(hasDebt(account))
const held = $derived(health.positions.filter(p => Number(p.supplied) > 0 || Number(p.owed) > 0))
const panel = $derived(`positions ${account.id}`)
const doing = $derived(openPanels[panel]?.split(' ') as [PositionAction, pool: string] | undefined)
const borrowing = $derived(openPanels[`borrow ${account.id}`] !== undefined)
const pool = $derived(pools.find(p => p.id === doing?.[1]))

const back = () => '#/account'
const reopen = () => sign({ ask: { action: 'Open account', signer }, says: 'open your account again', next: back })
const repayFromSupply = (pool: string) =>
  sign({
    ask: { action: 'Repay from supply', signer, account: account.id, pool, amount: 'max' },
    says: 'repay your debt from your supplied balance',
    next: back,
  })
</script>

{#snippet opener(action: PositionAction, pool: string, label: string)}
  <button type="button" onclick={() => (openPanels[panel] = `${action} ${pool}`)}>{label}</button>
{/snippet}

<section class="part">
  <h2>{indebted ? 'Supply and debt' : 'Supply'}</h2>
  <p class="small anywhere">
    Account {account.id}{health.ltvBps ? ` · LTV ${bps(health.ltvBps)} (max ${bps(health.maxLtvBps, 'down')})` : ''}
  </p>
  {#if account.controllers.length === 0}
    <p class="says">
      This account received coins after it was removed. The wallet that opened it must open it again to move them. If it was an unsigned
      loan, open the link in its receipt instead.
    </p>
    {#if signer && accountOf(c, signer) === account.id}
      <p class="does"><button type="button" class="main" onclick={reopen}>Open the account again</button></p>
    {/if}
  {/if}
  {#if held.length === 0}
    <p>Nothing is supplied or borrowed yet.</p>
    {#if own && !account.escrow && !unsigned}
      <a class="button main" href="#/earn">Supply</a>
    {/if}
  {:else}
    <table class={['tall', { indebted }]}>
      <thead>
        <tr>
          <th>Asset</th>
          <th class="n">Supplied</th>
          {#if indebted}
            <th class="n">Borrowed</th>
          {/if}
          <th><span class="out">Actions</span></th>
        </tr>
      </thead>
      <tbody>
        {#each held as p (p.pool)}
          <tr>
            <th><Coin symbol={ticker(p)} chain={c.assets[p.pool]?.chain ?? ''} /></th>
            <td class="n">
              {balance(p.supplied, p)}
              {#if Number(p.supplied) > 0}
                <small>{usd(p.suppliedValue)} · {percent(p.supplyApy)} APY</small>
                <Earned summary={summary.failed ? undefined : summary.value} position={p} />
                <SupplyLimits {health} pool={pools.find(x => x.id === p.pool)} />
              {/if}
            </td>
            {#if indebted}
              <td class="n">
                {coins(p.owed, p, 'up')}
                {#if Number(p.owed) > 0}
                  <small>{usd(p.owedValue, 'up')} · {percent(p.borrowApy, 'up')} {account.escrow?.fixedRateBps ? 'fixed' : 'APY'}</small>
                {/if}
              </td>
            {/if}
            <td class="n">
              {#if own && Number(p.supplied) > 0}
                {#if !unsigned}
                  {@render opener('Supply', p.pool, 'Supply more')}
                {/if}
                {@render opener('Withdraw', p.pool, 'Withdraw')}
              {/if}
              {#if own && Number(p.owed) > 0 && Number(p.supplied) > 0}
                <button type="button" onclick={() => repayFromSupply(p.pool)}>Repay from supply</button>
              {/if}
            </td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
  {#if own && doing && pool}
    <PositionForm {c} {account} {pool} action={doing[0]} close={() => (openPanels[panel] = undefined)} />
  {/if}
  {#if own && Number(health.borrowableValue) > 0 && !account.escrow}
    <details class="more" bind:open={() => borrowing, on => (openPanels[`borrow ${account.id}`] = on ? 'open' : undefined)}>
      <summary>Borrow against this supply</summary>
      {#if borrowing}
        <BorrowForm {account} {pools} />
      {/if}
    </details>
  {/if}
  <Proof {c} id={account.id} />
</section>
{#if account.escrow}
  <p class="says">
    This account is an escrow loan. <a href="#/escrow/{account.id}">Its own page</a> shows the collateral and what you can do.
  </p>
{:else if unsigned}
  <p class="says">
    This account is an unsigned loan, which anybody may have opened. <a href="#/loan/{account.id}">Its own page</a> shows where its coins
    go.
  </p>
{/if}
{#if indebted}
  <Warnings {c} account={account.id} shown={healthOf(health, pools)} escrow={account.escrow !== undefined} />
{/if}
<div class="two even">
  <section class="part">
    <h2>Activity</h2>
    <Happened rows={holding.activities} />
    {#if cluster.value?.chains.some(chain => chain.tokenReturns) && !account.escrow}
      <p class="does"><a class="button" href="#/return/{account.id}">Return an unlisted token</a></p>
    {/if}
    <Statement {c} id={account.id} />
  </section>
  <section class="part">
    <h2>Security</h2>
    <details class="more" bind:open={() => openPanels.security === 'open', on => (openPanels.security = on ? 'open' : undefined)}>
      <summary>Linked wallets and payout list{account.payoutList?.required ? ' (on)' : ''}</summary>
      <Security {account} {own} />
    </details>
  </section>
</div>

<style>
td button {
  margin-block: 2px;
}
</style>
