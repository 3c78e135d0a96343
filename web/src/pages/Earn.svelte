<script lang="ts">
import { untrack } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { bps, coins, percent, rough, short, ticker } from '../lib/format.ts'
import { idOf, readAccount } from '../lib/mine.svelte.ts'
import { type Rates, rates } from '../lib/rates.ts'
import { seen } from '../lib/route.svelte.ts'
import { balance, supplied } from '../lib/supplied.ts'
import type { Pool } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, count, refusal, which } from '../lib/words.ts'
import Chart from '../parts/Chart.svelte'
import Coin from '../parts/Coin.svelte'
import EscrowExposure from '../parts/EscrowExposure.svelte'
import Fresh from '../parts/Fresh.svelte'
import Happened from '../parts/Happened.svelte'
import PayOut from '../parts/PayOut.svelte'
import Proof from '../parts/Proof.svelte'
import Slip from '../parts/Slip.svelte'
import SupplyLimits from '../parts/SupplyLimits.svelte'

const data = live(['markets'], async c => {
  const signer = wallet.current?.signer
  return { ...(await readAccount(c, idOf(c, signer))), signer }
})
$effect(() => {
  void wallet.current
  untrack(() => data.refresh())
})

const panel = draft('earn', { chosen: '', doing: 'deposit' })
const { chosen, doing } = $derived(panel)
const pool = $derived(data.value?.pools.find(p => p.id === chosen))
const positions = $derived(data.value?.account?.health.positions.filter(p => Number(p.supplied) > 0) ?? [])
const best = $derived([...positions].sort((a, b) => Number(b.suppliedValue) - Number(a.suppliedValue))[0])
const position = $derived(data.value?.account?.health.positions.find(p => p.pool === chosen))
const blocked = $derived(pool?.blocks.find(b => b.operation === (doing === 'deposit' ? 'supply' : 'withdraw')))

/** The pool whose rates the chart shows. */
const drawn = $derived(pool ?? data.value?.pools.find(p => p.id === best?.pool))
let past = $state.raw<Rates>()
$effect(() => {
  if (net.client) void rates(net.client).then(r => (past = r))
})

/** Test coins worth about 10,000 USD. */
const gift = (p: Pool) => String(Number((10_000 / Number(p.price?.low || 1)).toPrecision(1)))

function choose(id: string, what: 'deposit' | 'withdraw') {
  panel.chosen = id
  panel.doing = what
}

/** Scrolls to the panel when it opens, and again when it changes to another asset or action. */
function reveal(section: HTMLElement) {
  void [chosen, doing]
  seen(section)
}

function open() {
  const signer = wallet.current?.signer
  if (signer) sign({ ask: { action: 'Open account', signer }, says: 'open an account for this wallet', next: () => '#/earn' })
}
</script>

<svelte:head><title>Earn · Coffer</title></svelte:head>

{#if best}
  <h1>Your <b>{balance(best.supplied, best)}</b>{which(best)} is earning <b>{percent(best.supplyApy)} APY</b>.</h1>
{:else}
  <h1>Supply assets and <b>earn interest</b>.</h1>
{/if}

<Fresh of={data} rows={6}>
  {#snippet children(v)}
    {#if pool}
      <section class="part" {@attach reveal}>
        <header>
          <h2>{doing === 'deposit' ? 'Supply' : 'Withdraw'} {ticker(pool)}{which(pool)}</h2>
          <button type="button" onclick={() => (panel.chosen = '')}>Close</button>
        </header>
        {#if blocked}
          <p class="says">{refusal(blocked.code)}</p>
        {/if}
        {#if !wallet.current}
          <p>Connect a wallet first. You use it to sign requests for your account.</p>
          <p class="does"><button type="button" class="main" onclick={() => (wallet.asking = true)}>Connect wallet</button></p>
        {:else if v.signer !== wallet.current.signer}
          <p aria-busy="true">Loading your account…</p>
        {:else if !v.account}
          <p>This wallet has no account yet. Sign one message to open it. This is free and moves no funds.</p>
          <p class="does"><button type="button" class="main" onclick={open}>Open an account</button></p>
        {:else if doing === 'deposit'}
          <Slip c={v.c} account={v.id} pool={pool.id} purpose="supply" least={pool.minDeposit} fee={pool.depositFee} gift={gift(pool)} />
          <p class="small">
            You can reuse this address. Supplied assets are lent to borrowers. If you borrow, they are also your collateral and can be
            liquidated.
          </p>
          <EscrowExposure pool={pool.id} />
        {:else}
          <PayOut action="Withdraw" account={v.id} health={v.account.health} {pool} most={position?.maxWithdraw ?? '0'} />
          {#if pool.queuedPayouts > 0}
            <p class="small">
              The queue already holds {count(pool.queuedPayouts, 'payout')}, for a total of {coins(pool.queuedAmount, pool)}.
            </p>
          {/if}
        {/if}
      </section>
    {/if}
    {#if v.account}
      <div class="two even">
        <section class="part">
          <header>
            <h2>Your account</h2>
            <a href="#/account" class="small">{short(v.id)}</a>
          </header>
          {#if positions.length > 0}
            <dl class="rows">
              {#each positions as p (p.pool)}
                <dt><Coin symbol={ticker(p)} chain={v.c.assets[p.pool]?.chain ?? ''} /></dt>
                <dd class="position">
                  <span>{balance(p.supplied, p)}<small>{percent(p.supplyApy)} APY</small></span>
                  <button
                    type="button"
                    aria-label="Withdraw {ticker(p)} on {chainName(v.c.assets[p.pool]?.chain ?? '')}"
                    onclick={() => choose(p.pool, 'withdraw')}
                  >
                    Withdraw
                  </button>
                  <SupplyLimits health={v.account.health} pool={v.pools.find(x => x.id === p.pool)} />
                </dd>
              {/each}
            </dl>
          {:else}
            <p>Your account is open. Choose an asset below to get its deposit address.</p>
          {/if}
          <Proof c={v.c} id={v.id} />
        </section>
        <div>
          {#if drawn && past?.of[drawn.id]}
            <section class="part">
              <header>
                <h2>{ticker(drawn)}{which(drawn)}, last {past.over}</h2>
                <small>Interest rate history</small>
              </header>
              <Chart pool={drawn} rates={past} />
            </section>
          {/if}
          <section class="part">
            <h2>Activity</h2>
            <Happened rows={v.activities.slice(0, 8)} />
          </section>
        </div>
      </div>
    {/if}
    <section class="part">
      <header>
        <h2>Assets to supply</h2>
        <small>Withdrawals are limited to a pool’s available liquidity</small>
      </header>
      <table>
        <thead>
          <tr>
            <th>Asset</th>
            <th class="n desk">Total supplied</th>
            <th class="n desk">Utilization</th>
            <th class="n roomy">Available liquidity</th>
            <th class="n roomy">First-loss cover</th>
            <th class="n">Supply APY</th>
            <th><span class="out">Actions</span></th>
          </tr>
        </thead>
        <tbody>
          {#each v.pools as p (p.id)}
            <tr>
              <th>
                <Coin symbol={ticker(p)} chain={p.chain} />
                {#if Number(p.deficit) > 0}
                  <small>Deficit: {coins(p.deficit, p, 'up')}</small>
                {/if}
              </th>
              <td class="n desk">{rough(supplied(p.supplied, p), p)}</td>
              <td class="n desk">{percent(p.utilisation, 'down', 1)}</td>
              <td class="n roomy">{rough(p.cash, p)}</td>
              <td class="n roomy">{bps(p.coverBps, 'down')}</td>
              <td class="n"><strong>{percent(p.supplyApy)}</strong></td>
              <td class="n">
                <button type="button" aria-label="Supply {ticker(p)} on {chainName(p.chain)}" onclick={() => choose(p.id, 'deposit')}>
                  Supply
                </button>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </section>
  {/snippet}
</Fresh>

<style>
.position {
  display: flex;
  flex-wrap: wrap;
  justify-content: end;
  align-items: center;
  gap: var(--s1) var(--s3);
}
p + .does {
  margin-top: var(--s3);
}
</style>
