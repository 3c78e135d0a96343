<script lang="ts">
import { live } from '../lib/cluster.svelte.ts'
import { bps, coins, percent, ticker, usd, when } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { idOf, readAccount } from '../lib/mine.svelte.ts'
import { route, seen } from '../lib/route.svelte.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { choice } from '../lib/words.ts'
import Coin from '../parts/Coin.svelte'
import Fresh from '../parts/Fresh.svelte'
import Happened from '../parts/Happened.svelte'
import LowHealth from '../parts/LowHealth.svelte'
import Offers from '../parts/Offers.svelte'
import PayOut from '../parts/PayOut.svelte'
import Proof from '../parts/Proof.svelte'
import Security from '../parts/Security.svelte'
import Slip from '../parts/Slip.svelte'
import Statement from '../parts/Statement.svelte'

const named = route.id
const data = live([`account:${named}`, 'markets'].slice(named ? 0 : 1), c => readAccount(c, named || idOf(c, wallet.current?.signer)))
$effect(() => {
  void wallet.current
  void data.refresh()
})

const account = $derived(data.value?.account)
const own = $derived(account?.controllers.some(s => s === wallet.current?.signer) ?? false)
const positions = $derived(account?.health.positions ?? [])
const held = $derived(positions.filter(p => Number(p.supplied) > 0 || Number(p.owed) > 0 || p.suspense))
type Doing = 'Borrow' | 'Withdraw' | 'Claim' | 'repay'
let doing = $state<{ what: Doing; pool: string }>()
const pool = $derived(data.value?.pools.find(p => p.id === doing?.pool))
const at = $derived(positions.find(p => p.pool === doing?.pool))

const coinOf = (id: string) => {
  const all = data.value?.pools ?? []
  const p = all.find(p => p.id === id)
  return p ? choice(p, all) : id
}

function repayFromSupply(pool: string) {
  const signer = wallet.current?.signer
  if (signer && account)
    sign({
      ask: { action: 'Repay from supply', signer, account: account.id, pool, amount: 'max' },
      says: 'repay your debt from your supplied balance',
      next: () => '#/account',
    })
}
</script>

<svelte:head><title>Account · Coffer</title></svelte:head>

{#if account}
  <p class="ref">Account {account.id} · opened {when(account.opened)}</p>
  <h1>
    {own ? 'You have' : 'This account has'} <b>{usd(account.health.collateralValue)}</b> of collateral and
    <b>{Number(account.health.debtValue) > 0 ? `${usd(account.health.debtValue, 'up')} of` : 'no'} debt</b>.
  </h1>
{:else if !data.value}
  <h1>Account</h1>
{:else}
  <h1>{named ? 'There is' : 'You have'} <b>no account</b> {named ? 'with this ID' : 'yet'}.</h1>
{/if}

<Fresh of={data} rows={5}>
  {#snippet children(v)}
    {#if !v.account}
      <section class="part">
        <p>
          {named
            ? 'Check the ID. The account of a simple loan is removed some time after the loan ends.'
            : 'You can borrow without one, because each simple loan gets its own account. To supply assets, open an account on the Earn page.'}
        </p>
        <p class="does"><a class="button main" href="#/">Borrow</a><a class="button" href="#/earn">Earn</a></p>
      </section>
    {:else}
      <LowHealth account={v.account.id} shown={healthOf(v.account.health, v.pools)} delay={v.account.health.liquidationDelay} />
      {#if v.account.loan}
        <p class="notice">This account belongs to a simple loan. <a href="#/loan/{v.account.id}">View loan</a></p>
      {/if}
      {#if doing && pool}
        <section class="part" {@attach seen}>
          <header>
            <h2>{doing.what === 'repay' ? 'Repay' : doing.what} {ticker(pool)}</h2>
            <button type="button" onclick={() => (doing = undefined)}>Close</button>
          </header>
          {#if doing.what === 'repay'}
            <Slip
              c={v.c}
              account={v.account.id}
              pool={pool.id}
              purpose="repay"
              amount={at?.fullRepay}
              quote={at?.repayment}
              label="Amount to repay in full"
            />
            {#if own && Number(at?.supplied ?? 0) > 0}
              <p class="does">
                <button type="button" onclick={() => repayFromSupply(doing?.pool ?? '')}>Repay from supplied balance</button>
              </p>
            {/if}
          {:else}
            <PayOut
              action={doing.what}
              account={v.account.id}
              {pool}
              most={(doing.what === 'Borrow' ? at?.maxBorrow : at?.maxWithdraw) ?? '0'}
            />
          {/if}
        </section>
      {/if}
      <section class="part">
        <header>
          <h2>Positions</h2>
          <small
            >{v.account.health.healthFactorShown
              ? `Health factor ${healthOf(v.account.health, v.pools)} · LTV ${bps(v.account.health.ltvBps ?? 0)} (max ${bps(v.account.health.maxLtvBps, 'down')})`
              : 'No debt'}</small
          >
        </header>
        {#if held.length === 0}
          <p>Nothing is supplied or borrowed yet.</p>
          {#if own}
            <a class="button main" href="#/earn">Supply</a>
          {/if}
        {:else}
          <table class="tall">
            <thead>
              <tr>
                <th>Asset</th>
                <th class="n">Supplied</th>
                <th class="n">Borrowed</th>
                <th><span class="out">Actions</span></th>
              </tr>
            </thead>
            <tbody>
              {#each held as p (p.pool)}
                <tr>
                  <th><Coin symbol={ticker(p)} chain={v.c.assets[p.pool]?.chain ?? ''} /></th>
                  <td class="n">{coins(p.supplied, p)}<small>{percent(p.supplyApy)} APY</small></td>
                  <td class="n">
                    {coins(p.owed, p, 'up')}{#if Number(p.owed) > 0}
                      <small>{percent(p.borrowApy, 'up')} APY</small>
                    {/if}
                  </td>
                  <td class="n">
                    {#if own}
                      {#if p.suspense?.tooSmall}
                        <small>A suspended deposit of {coins(p.suspense.amount, p)} is too small to claim</small>
                      {:else if p.suspense}
                        <button type="button" onclick={() => (doing = { what: 'Claim', pool: p.pool })}>Claim deposit</button>
                      {/if}
                      {#if Number(p.supplied) > 0}
                        <button type="button" onclick={() => (doing = { what: 'Withdraw', pool: p.pool })}>Withdraw</button>
                      {/if}
                      {#if Number(p.owed) > 0}
                        <button type="button" onclick={() => (doing = { what: 'repay', pool: p.pool })}>Repay</button>
                      {/if}
                    {/if}
                  </td>
                </tr>
              {/each}
            </tbody>
          </table>
        {/if}
        {#if own && Number(v.account.health.borrowableValue) > 0}
          <p class="does">
            {#each positions.filter(p => Number(p.maxBorrow) > 0 && Number(p.supplied) === 0) as p (p.pool)}
              <button type="button" onclick={() => (doing = { what: 'Borrow', pool: p.pool })}>Borrow {coinOf(p.pool)}</button>
            {/each}
          </p>
        {/if}
        <Proof c={v.c} id={v.account.id} />
      </section>
      <Offers account={v.account} {own} />
      <div class="two even">
        <section class="part">
          <h2>Activity</h2>
          <Happened rows={v.activities} />
          <Statement c={v.c} id={v.account.id} />
        </section>
        <section class="part">
          <h2>Security</h2>
          <Security account={v.account} {own} />
        </section>
      </div>
    {/if}
  {/snippet}
</Fresh>
