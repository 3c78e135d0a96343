<script lang="ts">
import { live, net } from '../lib/cluster.svelte.ts'
import { bps, coins, percent, rough, short } from '../lib/format.ts'
import { idOf, readAccount } from '../lib/mine.svelte.ts'
import { type Rates, rates } from '../lib/rates.ts'
import { seen } from '../lib/route.svelte.ts'
import type { Pool } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, refusal } from '../lib/words.ts'
import Chart from '../parts/Chart.svelte'
import Coin from '../parts/Coin.svelte'
import Fresh from '../parts/Fresh.svelte'
import Happened from '../parts/Happened.svelte'
import PayOut from '../parts/PayOut.svelte'
import Proof from '../parts/Proof.svelte'
import Slip from '../parts/Slip.svelte'

const data = live(['markets'], c => readAccount(c, idOf(c, wallet.current?.signer)))
$effect(() => {
  void wallet.current
  void data.refresh()
})

let chosen = $state('')
let doing = $state<'deposit' | 'withdraw'>('deposit')
const pool = $derived(data.value?.pools.find(p => p.id === chosen))
const positions = $derived(data.value?.account?.health.positions.filter(p => Number(p.supplied) > 0) ?? [])
const best = $derived([...positions].sort((a, b) => Number(b.suppliedValue) - Number(a.suppliedValue))[0])
const position = $derived(data.value?.account?.health.positions.find(p => p.pool === chosen))
const blocked = $derived(pool?.blocks.find(b => b.operation === (doing === 'deposit' ? 'supply' : 'withdraw')))

/** The coin whose interest is drawn. */
const drawn = $derived(pool ?? data.value?.pools.find(p => p.id === best?.pool))
let past = $state.raw<Rates>()
$effect(() => {
  if (net.client) void rates(net.client).then(r => (past = r))
})

/** Test coins worth about 10 000 USD. */
const gift = (p: Pool) => String(Number((10_000 / Number(p.price?.low || 1)).toPrecision(1)))

function choose(id: string, what: 'deposit' | 'withdraw') {
  chosen = id
  doing = what
}

function open() {
  const signer = wallet.current?.signer
  if (signer)
    sign({ ask: { action: 'Open account', signer }, says: 'an account for this wallet, with its own addresses', next: () => '#/earn' })
}
</script>

<svelte:head><title>Earn · Coffer</title></svelte:head>

{#if best}
  <h1>Your <b>{coins(best.supplied, best)}</b> earn <b>{percent(best.supplyApy)}</b> a year.</h1>
{:else}
  <h1>Lend your coins, and <b>earn what borrowers pay</b>.</h1>
{/if}

<Fresh of={data} rows={6}>
  {#snippet children(v)}
    {#if pool}
      <section class="part" {@attach seen}>
        <header>
          <h2>{doing === 'deposit' ? 'Deposit' : 'Withdraw'} {pool.symbol}</h2>
          <button type="button" onclick={() => (chosen = '')}>Close</button>
        </header>
        {#if blocked}
          <p class="says">{refusal(blocked.code)}</p>
        {/if}
        {#if !wallet.current}
          <p>Connect a wallet first: it signs what leaves your account.</p>
        {:else if !v.account}
          <p>This wallet has no account yet. One text opens it; nothing is sent, and nothing is owed.</p>
          <p class="does"><button type="button" class="main" onclick={open}>Open an account</button></p>
        {:else if doing === 'deposit'}
          <Slip c={v.c} account={v.id} pool={pool.id} purpose="supply" least={pool.minDeposit} fee={pool.depositFee} gift={gift(pool)} />
          <p class="small">What you send to this address later earns too.</p>
        {:else}
          <PayOut action="Withdraw" account={v.id} {pool} most={position?.maxWithdraw ?? '0'} />
          {#if pool.queuedPayouts > 0}
            <p class="small">{pool.queuedPayouts} payouts of {coins(pool.queuedAmount, pool)} are before yours.</p>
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
                <dt><Coin symbol={p.symbol} chain={v.c.assets[p.pool]?.chain ?? ''} /></dt>
                <dd>{coins(p.supplied, p)}<small>earns {percent(p.supplyApy)} a year</small></dd>
              {/each}
            </dl>
            <p class="does">
              <button type="button" class="main" onclick={() => choose(best?.pool ?? '', 'deposit')}>Deposit</button>
              <button type="button" onclick={() => choose(best?.pool ?? '', 'withdraw')}>Withdraw</button>
            </p>
          {:else}
            <p>Your account is open. Choose a coin below and send some to its address.</p>
          {/if}
          <Proof c={v.c} id={v.id} />
        </section>
        <div>
          {#if drawn && past?.of[drawn.id]}
            <section class="part">
              <header>
                <h2>{drawn.symbol}, last {past.over}</h2>
                <small>interest a year</small>
              </header>
              <Chart pool={drawn} rates={past} />
            </section>
          {/if}
          <section class="part">
            <h2>What happened</h2>
            <Happened rows={v.activities.slice(0, 8)} />
          </section>
        </div>
      </div>
    {/if}
    <section class="part">
      <header>
        <h2>What each coin earns</h2>
        <small>what is lent out cannot be withdrawn until it is repaid</small>
      </header>
      <table>
        <thead>
          <tr>
            <th>Coin</th>
            <th class="n desk">Deposited</th>
            <th class="n desk">Lent out</th>
            <th class="n roomy">Can be withdrawn</th>
            <th class="n roomy">Covered against bad debt</th>
            <th class="n">Earns a year</th>
            <th><span class="out">Deposit</span></th>
          </tr>
        </thead>
        <tbody>
          {#each v.pools as p (p.id)}
            <tr>
              <th><Coin symbol={p.symbol} chain={p.chain} /></th>
              <td class="n desk">{rough(p.supplied, p)}</td>
              <td class="n desk">{percent(p.utilisation, 'down', 1)}</td>
              <td class="n roomy">{rough(p.cash, p)}</td>
              <td class="n roomy">{bps(p.coverBps, 'down')}</td>
              <td class="n"><strong>{percent(p.supplyApy)}</strong></td>
              <td class="n">
                <button type="button" aria-label="Deposit {p.symbol} on {chainName(p.chain)}" onclick={() => choose(p.id, 'deposit')}>
                  Deposit
                </button>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </section>
  {/snippet}
</Fresh>
