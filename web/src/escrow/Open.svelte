<script lang="ts">
// The form for a new escrow loan. It shares its draft with the form for a simple loan, so that switching keeps the input.
import { health, mostLoan, type Pool, pools, soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { debtAfter, exitDelay, maxBlocks, minBlocks } from 'coffer-sdk/escrow'
import { live, net } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'
import { bps, coins, day, editable, exact, misread, mistyped, ticker, typed, usd } from '../lib/format.ts'
import { livePayee, walletAddress } from '../lib/payee.svelte.ts'
import { least } from '../lib/position.ts'
import { liveQuote } from '../lib/quote.svelte.ts'
import { suggestedLoan } from '../lib/suggested-loan.ts'
import { testnet } from '../lib/testnet.svelte.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, choice, failure, onNetwork } from '../lib/words.ts'
import Address from '../parts/Address.svelte'
import EscrowElsewhere from '../parts/EscrowElsewhere.svelte'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import LoanKind from '../parts/LoanKind.svelte'
import MonthlyCost from '../parts/MonthlyCost.svelte'
import Submit from '../parts/Submit.svelte'
import { checkFacts, conditionsOf } from './checks.ts'
import Facts from './Facts.svelte'
import Interest from './Interest.svelte'
import { remember } from './progress.ts'
import Risks from './Risks.svelte'
import { blocksPerDay, duration, pledge } from './view.ts'
import Wallets from './Wallets.svelte'

const data = live(['markets'], async c => ({ offer: await offerOf(c), pools: await pools(c) }))
const offer = $derived(data.value?.offer)
const usable = $derived((data.value?.pools ?? []).filter(p => p.active && p.price))
const lendable = $derived(usable.filter(p => offer?.pools.includes(p.id)))

const form = draft('borrow', {
  take: 'usdt.eth',
  send: '0.5',
  get want(): string {
    if (!offer || !bitcoin || !take) return ''
    const sats = toUnits('0.5', 8) - toUnits(offer.feeReserve, 8)
    return suggestedLoan('12000', pledge(bitcoin, sats, offer.liquidationThresholdBps, offer.ltvBps), take)
  },
  blocks: String(90 * blocksPerDay),
  key: '',
  holder: '',
})
const durations = [minBlocks, 90 * blocksPerDay, 180 * blocksPerDay, maxBlocks]
const blocks = $derived(Number(form.blocks))
const bitcoin = $derived(usable.find(p => p.id === 'btc'))
const take = $derived(lendable.find(p => p.id === form.take) ?? lendable[0])
const offered = $derived(offer?.byPool?.find(p => p.pool === take?.id))

const addresses = draft<Record<string, string | undefined>>('borrow addresses', {})
const assetOf = (p: Pool | undefined) => p && net.client?.assets[p.id]
const to = $derived(addresses[`to ${take?.chain}`] ?? walletAddress(assetOf(take)))
const back = $derived(addresses['back btc'] ?? walletAddress(assetOf(bitcoin)))
const payee = livePayee(() => ({ text: to, asset: assetOf(take), amount: take && typed(form.want, take) }))
const refundee = livePayee(() => ({ text: back, asset: assetOf(bitcoin), whole: true }))

const f = $derived.by(() => {
  if (!offer || !bitcoin || !take) return undefined
  const collateral = typed(form.send, bitcoin) ?? '0'
  const borrowed = typed(form.want, take) ?? '0'
  const held = pledge(bitcoin, toUnits(collateral, 8) - toUnits(offer.feeReserve, 8), offer.liquidationThresholdBps, offer.ltvBps)
  const debt = [{ pool: take, amount: borrowed }]
  const units = (amount: string | number) => toUnits(String(amount), take.decimals)
  // The node's preview reports missing liquidity, which more collateral would not cure.
  const limits = [mostLoan(held, { ...take, cash: String(offer.maxLoanUsd) }), offer.maxLoanUsd, offer.roomUsd].map(units)
  const most = limits.reduce(least)
  const under = toUnits(collateral, 8) < toUnits(offer.minCoin, 8) ? `Enter at least ${coins(offer.minCoin, bitcoin)}.` : ''
  const over = units(borrowed) > most ? `You can borrow at most ${coins(toDecimal(most, take.decimals), take)}.` : ''
  return {
    collateral,
    borrowed,
    most: toDecimal(most, take.decimals),
    total: toDecimal(debtAfter(units(borrowed), offered?.fixedRateBps ?? 0, blocks), take.decimals),
    sendProblem: mistyped(form.send, bitcoin) || under,
    wantProblem: mistyped(form.want, take) || (Number(borrowed) > 0 ? over : 'Enter the amount to borrow.'),
    h: health(held, debt),
    sold: soldBelow(held, debt),
  }
})

const entered = draft('escrow checks', { height: '', read: '' })
const facts = $derived(offer && checkFacts({ height: entered.height, guardians: '' }, net.guardians, offer))
const hasRead = $derived(!!offer && entered.read === conditionsOf(offer))
const unchecked = $derived(facts?.problem || (hasRead ? '' : 'Confirm that you have read the risks.'))

const why = $derived.by(() => {
  if (f?.sendProblem || f?.wantProblem) return 'Correct the amounts.'
  if (!payee.address) return `${payee.problem ? 'Correct' : 'Enter'} the address that receives the loan.`
  if (!refundee.address) return `${refundee.problem ? 'Correct' : 'Enter'} your Bitcoin address.`
  return form.key ? '' : 'Choose the wallet that holds the escrow’s key.'
})
const ask = $derived(
  take && f && !why && wallet.current
    ? ({
        action: 'Open escrow',
        signer: wallet.current.signer,
        collateral: f.collateral,
        amount: f.borrowed,
        pool: take.id,
        to: payee.address,
        feeOnTop: payee.feeOnTop,
        refundTo: refundee.address,
        key: form.key,
        blocks,
      } as const)
    : undefined,
)
const quote = liveQuote(() => ask)

function next(e: Event) {
  e.preventDefault()
  if (!ask || !offer || !bitcoin || !take || !facts || unchecked) return
  const checked = { accepted: offer, height: facts.height, guardians: facts.guardians }
  sign({
    ask,
    says: `borrow ${exact(ask.amount, take)}${onNetwork(take)}${ask.feeOnTop ? ' plus the fee' : ''} against ${exact(ask.collateral, bitcoin)} in escrow`,
    next({ command }) {
      if (command.action === 'Open escrow') {
        const { account, collateral, amount, pool, to, refundTo, key, blocks } = command
        remember(account, { signed: { account, collateral, amount, pool, refundTo, key, blocks }, ...checked, to, signedAt: Date.now() })
      }
      discard('borrow')
      discard('escrow checks')
      discard('borrow addresses')
      return `#/escrow/${command.account}`
    },
  })
}
</script>

<svelte:head><title>Escrow loan · Coffer</title></svelte:head>

<h1>Borrow against bitcoin that stays <b>in escrow</b>.</h1>

{#snippet note(id: string, text: string)}
  <div {id} aria-live="polite">
    {#if text}
      <p class="says">{text}</p>
    {/if}
  </div>
{/snippet}

<Fresh of={data} rows={6}>
  {#snippet children()}
    {#if !offer || net.guardians.length === 0}
      <section class="part">
        {#if offer}
          <EscrowElsewhere />
        {:else}
          <p>This cluster does not offer escrow loans.</p>
        {/if}
        <a class="button main" href="#/">Take a simple loan</a>
      </section>
    {:else if !bitcoin || !take || !f}
      <section class="part"><p>Escrow loans need the prices of bitcoin and of a stablecoin, which are not available now.</p></section>
    {:else}
      <LoanKind kind="escrow" />
      <form class="two form" onsubmit={next}>
        <div class="part">
          <div class="field">
            <label for="send">Collateral in BTC</label>
            <div class="sum">
              <input
                id="send"
                inputmode="decimal"
                autocomplete="off"
                bind:value={form.send}
                aria-invalid={f.sendProblem !== ''}
                aria-describedby="send-why"
              >
            </div>
            <p class="under small"><span>on Bitcoin</span><span>{usd(f.h.collateralValue)}</span></p>
            {@render note('send-why', f.sendProblem || misread(form.send))}
          </div>
          <div class="field">
            <label for="get">Amount to borrow</label>
            <div class="sum">
              <input
                id="get"
                inputmode="decimal"
                autocomplete="off"
                bind:value={form.want}
                aria-invalid={f.wantProblem !== '' || quote.rejection !== ''}
                aria-describedby="get-why"
              >
              <select aria-label="Asset to borrow" bind:value={() => take.id, id => (form.take = id)}>
                {#each lendable as p (p.id)}
                  <option value={p.id}>{choice(p, lendable)}</option>
                {/each}
              </select>
            </div>
            <p class="under small"><span>on {chainName(take.chain)}</span><span>Max {editable(f.most, take)}</span></p>
            <MonthlyCost debt={{ pool: take, amount: f.borrowed, fixedRateBps: offered?.fixedRateBps }} />
            {@render note('get-why', f.wantProblem || quote.rejection || (quote.failed ? failure(quote.failed) : misread(form.want)))}
            {#if testnet.token && quote.rejection && Number(offered?.liquidity ?? take.cash) < Number(f.borrowed)}
              <p class="small">On a testnet, <a href="#/earn">supply test coins</a> to the pool first.</p>
            {/if}
          </div>
          <div class="field">
            <label for="blocks">Duration</label>
            <select id="blocks" bind:value={form.blocks}>
              {#each durations as n (n)}
                <option value={String(n)}>About {duration(n)}</option>
              {/each}
            </select>
            <p class="under small">You can repay early, but not extend or borrow more.</p>
          </div>
        </div>

        <aside class="part" aria-label="Loan overview">
          <Health shown={f.h.healthFactorShown} symbol="BTC" today={bitcoin.price?.low ?? '0'} sold={f.sold} />
          <dl class="rows">
            <Interest pool={take} fixedRateBps={offered?.fixedRateBps} total={f.total} />
            <dt>Due</dt>
            <dd>around {day(net.now + blocks * 600_000)}<small>then even a healthy loan can be liquidated</small></dd>
            <dt>Liquidation penalty</dt>
            <dd>{bps(offer.liquidationBonusBps - 10_000)} of the debt<small>and a fee from {coins(offer.feeReserve, bitcoin)}</small></dd>
          </dl>
          <details>
            <summary>Liquidation and recovery terms</summary>
            <dl class="rows">
              <dt>Recovery without Coffer</dt>
              <dd>from around {day(net.now + (blocks + exitDelay) * 600_000)}</dd>
              <dt>Liquidation threshold</dt>
              <dd>{bps(offer.liquidationThresholdBps)}<small>the whole loan is liquidated at once</small></dd>
              <dt>Liquidation network fee</dt>
              <dd>{offer.feeRate / 1000} sat/vB</dd>
              {#if offered}
                <dt>Pool liquidity</dt>
                <dd>{coins(offered.liquidity, take)}</dd>
              {/if}
            </dl>
          </details>
        </aside>

        <div class="part">
          <Address
            label="Address that receives the {ticker(take)}"
            bind:value={() => to, text => (addresses[`to ${take.chain}`] = text)}
            {payee}
          />
          <Address
            label="Your Bitcoin address"
            bind:value={() => back, text => (addresses['back btc'] = text)}
            payee={refundee}
            note="Receives what a liquidation leaves."
          />
          <h2>Wallet that holds the escrow’s key</h2>
          <p class="small">
            You need this wallet to get your bitcoin back. Use Xverse, UniSat, OKX Wallet or Bitcoin Core. Check that you can export its
            private key: you need it if Coffer disappears.
          </p>
          {#if form.key}
            <p class="says">You use {form.holder || 'another wallet'}, with the key <code>{form.key}</code>.</p>
            <button type="button" onclick={() => (form.key = '')}>Change the wallet</button>
          {:else}
            <Wallets verb="Use" use={({ key }, holder) => Object.assign(form, { key, holder })} />
          {/if}
          <h2>Guardians</h2>
          <p>A liquidation needs {offer.quorum} of your pinned guardians: {net.guardians.map(g => g.name).join(', ')}.</p>
          <Facts bind:height={entered.height} time="now" fill={() => (entered.height = String(offer.height))} />
          <h2>The most you can lose</h2>
          <Risks
            of={{ ...offer, amount: f.borrowed, blocks, bonusBps: offer.liquidationBonusBps }}
            collateral={coins(f.collateral, bitcoin)}
            bind:read={() => hasRead, on => (entered.read = on ? conditionsOf(offer) : '')}
          />
        </div>
        <div class="act">
          <Submit
            label="Review escrow loan"
            why={why || (quote.rejection && 'This loan would be rejected, for the reason shown above.') || unchecked}
            large
          />
        </div>
      </form>
    {/if}
  {/snippet}
</Fresh>

<style>
h2 {
  margin-top: var(--s4);
}
</style>
