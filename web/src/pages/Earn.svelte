<script lang="ts">
import { summary as readSummary } from 'coffer-sdk'
import { untrack } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { coins, percent, ticker, usd } from '../lib/format.ts'
import { idOf } from '../lib/mine.svelte.ts'
import { ownAccount } from '../lib/own-account.svelte.ts'
import { type Rates, rates } from '../lib/rates.ts'
import { seen } from '../lib/route.svelte.ts'
import { balance } from '../lib/supplied.ts'
import type { Pool } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, count, refusal, which } from '../lib/words.ts'
import Chart from '../parts/Chart.svelte'
import Claimables from '../parts/Claimables.svelte'
import Earned from '../parts/Earned.svelte'
import Entry from '../parts/Entry.svelte'
import EscrowExposure from '../parts/EscrowExposure.svelte'
import Fresh from '../parts/Fresh.svelte'
import MarketTable from '../parts/MarketTable.svelte'
import PayOut from '../parts/PayOut.svelte'
import PendingTransfers from '../parts/PendingTransfers.svelte'
import Slip from '../parts/Slip.svelte'
import SupplyLimits from '../parts/SupplyLimits.svelte'

const data = ownAccount()
/** The account's ID travels with its summary, so that one wallet never sees the earnings of another. */
const history = live([], async c => {
  const id = await idOf(c, wallet.current?.signer)
  return id ? { id, summary: await readSummary(c, id) } : undefined
})
$effect(() => {
  void wallet.current
  untrack(() => history.refresh())
})
const summary = $derived(!history.failed && history.value?.id === data.value?.id ? history.value?.summary : undefined)

const panel = draft('earn', { chosen: '', doing: 'deposit' })
const { chosen, doing } = $derived(panel)
const pool = $derived(data.value?.pools.find(p => p.id === chosen))
const positions = $derived(
  (data.value?.account?.health.positions ?? [])
    .filter(p => Number(p.supplied) > 0)
    .sort((a, b) => Number(b.suppliedValue) - Number(a.suppliedValue)),
)
const best = $derived(positions[0])
const position = $derived(data.value?.account?.health.positions.find(p => p.pool === chosen))
const blocked = $derived(pool?.blocks.find(b => b.operation === (doing === 'deposit' ? 'supply' : 'withdraw')))

/** The pool whose rates the chart shows. */
const drawn = $derived(pool ?? data.value?.pools.find(p => p.id === best?.pool))
let past = $state.raw<Rates>()
$effect(() => {
  if (net.client) void rates(net.client).then(r => (past = r))
})

/** The pools that pay interest come first. Sorting by rate would move rows beneath the user's finger. */
const earns = (p: Pool) => Number(Number(p.borrowed) > 0)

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
          <p>It is lent to borrowers, and earns <b>{percent(pool.supplyApy)} APY</b> now.</p>
          <Slip c={v.c} account={v.id} pool={pool.id} purpose="supply" least={pool.minDeposit} fee={pool.depositFee} gift={gift(pool)} />
          <p class="small">You can reuse this address. Your supply secures only what you borrow against it, and no simple loan.</p>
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
      {const holdings = $derived([{ account: v.account, activities: v.activities }])}
      <PendingTransfers c={v.c} pools={v.pools} {holdings} />
      <Claimables c={v.c} pools={v.pools} {holdings} />
      {#if positions.length > 0}
        <div class="two even">
          <section class="part">
            <h2>Your supply</h2>
            {#each positions as p (p.pool)}
              {const chain = $derived(v.c.assets[p.pool]?.chain ?? '')}
              <Entry>
                <p><strong>{balance(p.supplied, p)}</strong>{which(p)} · {usd(p.suppliedValue)} · {percent(p.supplyApy)} APY</p>
                <Earned {summary} position={p} />
                <p><SupplyLimits health={v.account.health} pool={v.pools.find(x => x.id === p.pool)} /></p>
                {#snippet action()}
                  <button type="button" aria-label="Withdraw {ticker(p)} on {chainName(chain)}" onclick={() => choose(p.pool, 'withdraw')}>
                    Withdraw
                  </button>
                {/snippet}
              </Entry>
            {/each}
          </section>
          {#if drawn && past?.of[drawn.id]}
            <section class="part">
              <h2>{ticker(drawn)}{which(drawn)} rates, last {past.over}</h2>
              <Chart pool={drawn} rates={past} />
            </section>
          {/if}
        </div>
      {/if}
    {/if}
    <MarketTable pools={[...v.pools].sort((a, b) => earns(b) - earns(a))} onsupply={id => choose(id, 'deposit')} />
  {/snippet}
</Fresh>
