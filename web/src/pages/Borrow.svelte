<script lang="ts">
import { health, mostLoan, type Pool, soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { net, pools } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { liveDepth } from '../lib/finality.svelte.ts'
import { amount, coins, editable, exact, misread, mistyped, price, ticker, typed, usd } from '../lib/format.ts'
import { available } from '../lib/markets.ts'
import { livePayee, walletAddress } from '../lib/payee.svelte.ts'
import { liveQuote } from '../lib/quote.svelte.ts'
import { suggestedLoan } from '../lib/suggested-loan.ts'
import { testnet } from '../lib/testnet.svelte.ts'
import { depositWait } from '../lib/wait.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, choice, onNetwork } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Icon from '../parts/Icon.svelte'
import Rating from '../parts/Rating.svelte'
import Submit from '../parts/Submit.svelte'

/** The parts beside and below the form, and those for the testnet. */
const later = import('./extras.ts')

const all = pools()
const usable = $derived((all.value ?? []).filter(p => p.active && p.price))

const form = draft('borrow', {
  give: 'btc',
  take: 'usdt.eth',
  send: '0.5',
  get want(): string {
    return suggested('12000', '0.5')
  },
  autoReturn: true,
  returnOverpayment: true,
})
const give = $derived(usable.find(p => p.id === form.give) ?? usable[0])
const take = $derived(usable.find(p => p.id === form.take && p.id !== give?.id) ?? usable.find(p => p.id !== give?.id))

/** Addresses are kept for each chain, so a change of asset neither loses one nor carries it to another chain. */
const addresses = draft<Record<string, string | undefined>>('borrow addresses', {})
const assetOf = (p: Pool | undefined) => p && net.client?.assets[p.id]
const to = $derived(addresses[`to ${take?.chain}`] ?? walletAddress(assetOf(take)))
const back = $derived(addresses[`back ${give?.chain}`] ?? walletAddress(assetOf(give)))
const collateralAsset = $derived(assetOf(give))
const depth = liveDepth()
const payee = livePayee(() => ({ text: to, asset: assetOf(take), amount: take && typed(form.want, take) }))
const refundee = livePayee(() => ({ text: back, asset: assetOf(give), whole: true }))

const unsigned = $derived(!wallet.current)
const returning = $derived(unsigned || form.autoReturn)

/** Converts an amount to another coin with two significant digits, such as 0.5 BTC to 170 SOL. */
function worthIn(text: string, from: Pool | undefined, to: Pool | undefined): string {
  const worth = Number((from && typed(text, from)) ?? 0) * Number(from?.price?.low ?? 0)
  const n = worth / Number(to?.price?.low ?? 0)
  return to && Number.isFinite(n) && n > 0 ? editable(Number(n.toPrecision(2)).toFixed(Math.min(to.decimals, 8)), to) : text
}
/** On a testnet, the one-click loan supplies the missing liquidity, so the pool sets no limit. */
const lender = $derived(take && (testnet.token ? { ...take, cash: '1000000000000' } : take))
const suggested = (want: string, send: string): string =>
  give && lender ? suggestedLoan(want, [{ pool: give, amount: typed(send, give) ?? '0' }], lender) : want
function choose(side: 'give' | 'take', id: string) {
  const [from, other] = side === 'give' ? [give, take] : [take, give]
  const set = (at: 'give' | 'take', old: Pool | undefined, next: Pool | undefined) => {
    const field = at === 'give' ? 'send' : 'want'
    form[field] = worthIn(form[field], old, next)
    form[at] = next?.id ?? ''
  }
  form.want = `${form.want}` // The default applies only to the default assets.
  if (id === other?.id) set(side === 'give' ? 'take' : 'give', other, from) // The two assets swap places.
  set(
    side,
    from,
    usable.find(p => p.id === id),
  )
  if (side === 'give') form.want = suggested(form.want, form.send)
}

/** All figures of the form. They are estimates until the node has previewed the actual message. */
const f = $derived.by(() => {
  if (!give || !take || !lender) return undefined
  const collateral = typed(form.send, give) ?? '0'
  const borrowed = typed(form.want, take) ?? '0'
  const sendProblem = mistyped(form.send, give) || (Number(collateral) > 0 ? '' : 'Enter the amount of collateral.')
  const wantProblem = mistyped(form.want, take) || (Number(borrowed) > 0 ? '' : 'Enter the amount to borrow.')
  const pledge = [{ pool: give, amount: collateral }]
  const debt = [{ pool: take, amount: borrowed }]
  const h = health(pledge, debt)
  const most = mostLoan(pledge, lender)
  const high = toUnits(take.price?.high ?? '0', 8)
  // The slider ends at the debt that could be liquidated at once.
  const end =
    high === 0n ? 0n : (toUnits(h.collateralValue, 8) * BigInt(h.liquidationLtvBps) * 10n ** BigInt(take.decimals)) / (10_000n * high)
  const units = toUnits(borrowed, take.decimals)
  const part = (n: bigint) => (end === 0n ? 0 : Math.min(Number((n * 10_000n) / end) / 10_000, 1))
  return {
    collateral,
    borrowed,
    sendProblem,
    wantProblem,
    problem: sendProblem ? 'Enter a valid amount of collateral.' : wantProblem && 'Enter a valid amount to borrow.',
    h,
    most,
    end,
    at: part(units),
    mostAt: part(toUnits(most, take.decimals)),
    over: units > toUnits(most, take.decimals),
    /** The pool cannot lend the amount, whatever the collateral. */
    illiquid: units > toUnits(available(lender), take.decimals),
    units,
    sold: soldBelow(pledge, debt),
  }
})

function slide(e: Event & { currentTarget: HTMLInputElement }) {
  if (!f || !take) return
  const n = (f.end * BigInt(e.currentTarget.value)) / 100n
  const unit = 10n ** BigInt(Math.max(n.toString().length - 3, 0)) // The slider rounds to three digits.
  form.want = editable(toDecimal((n / unit) * unit, take.decimals), take)
}

const ask = $derived(
  give && take && f && !f.problem && payee.address && refundee.address
    ? ({
        action: 'Open loan',
        signer: wallet.current?.signer ?? '',
        collateral: f.collateral,
        collateralPool: give.id,
        amount: f.borrowed,
        pool: take.id,
        to: payee.address,
        feeOnTop: payee.feeOnTop,
        refundTo: refundee.address,
        ...(returning && { autoReturn: true, ...(form.returnOverpayment && !payee.feeOnTop && { overpaymentTo: payee.address }) }),
      } as const)
    : undefined,
)
const quote = liveQuote(() => ask)
const told = $derived(quote.value?.prepared.preview)
/** On a testnet, the one-click loan also supplies the missing liquidity. */
const lacks = $derived(
  testnet.token !== '' && !unsigned && take !== undefined && f !== undefined && toUnits(take.cash, take.decimals) < f.units,
)
const rejection = $derived(f?.over || (lacks && /^(NO_LIQUIDITY|OUTFLOW_CAP)$/.test(told?.code ?? '')) ? '' : quote.rejection)

/** Why the loan cannot be reviewed yet. */
const why = $derived.by(() => {
  if (f?.problem) return f.problem
  if (f?.over) return f.illiquid ? 'Borrow less, or choose another asset.' : 'Borrow less, or add collateral.'
  if (!payee.address) return `${payee.problem ? 'Correct' : 'Enter'} the address that receives the loan.`
  if (!refundee.address) return `${refundee.problem ? 'Correct' : 'Enter'} the collateral return address.`
  return rejection ? 'This loan would be rejected, for the reason shown above.' : ''
})

/** The index of the first address that has not been entered. On a phone its field is out of view, so the main button leads there. */
const blank = $derived(payee.problem || refundee.problem ? -1 : [payee, refundee].findIndex(field => !field.address))
let addressFields = $state<HTMLElement>()

function next() {
  if (!ask || !give || !take) return
  if (unsigned) {
    draft('borrow', { review: '' }).review = JSON.stringify(ask)
    location.hash = '#/review'
    return
  }
  sign({
    ask,
    says: `borrow ${exact(ask.amount, take)}${onNetwork(take)}${ask.feeOnTop ? ' plus the fee' : ''} against ${exact(ask.collateral, give)}${onNetwork(give)}`,
    next(p) {
      discard('borrow')
      discard('borrow addresses')
      return `#/loan/${p.command.account}`
    },
  })
}
</script>

<svelte:head><title>Borrow · Coffer</title></svelte:head>

{#if give && take}
  <h1>Borrow <b>{ticker(take)}</b> against <b>{ticker(give)}</b>.</h1>
{:else}
  <h1>Borrow against <b>your coins</b>.</h1>
{/if}
<p class="about">
  Coffer lends across blockchains, from pools that several operators hold together.
  {#if collateralAsset}
    It pays out a loan {depositWait(collateralAsset, depth(collateralAsset.id))} after you send the {ticker(collateralAsset)}.
  {/if}
</p>

{#snippet note(id: string, text: string)}
  <div {id} aria-live="polite">
    {#if text}
      <p class="says">{text}</p>
    {/if}
  </div>
{/snippet}

<Fresh of={all} rows={6}>
  {#snippet children(list)}
    {#if !give || !take || !f}
      <section class="part">
        {#if list.length === 0}
          <p>No assets are listed yet.</p>
        {:else}
          <p>Waiting for the first oracle prices. This takes a few seconds.</p>
        {/if}
      </section>
    {:else}
      {#if testnet.token}
        <section class="try">
          {#await later then m}
            <m.Try {ask} {give} {take} {why} />
          {/await}
        </section>
      {/if}
      {#await later then m}
        <m.LoanKind kind="simple" bitcoin={give.id === 'btc'} />
      {/await}
      <form
        class="two form"
        onsubmit={e => {
          e.preventDefault()
          next()
        }}
      >
        <div class="part">
          <div class="field">
            <label for="send">Collateral</label>
            <div class="sum">
              <input
                id="send"
                inputmode="decimal"
                autocomplete="off"
                bind:value={form.send}
                aria-invalid={f.sendProblem !== ''}
                aria-describedby="send-why"
              >
              <Icon symbol={ticker(give)} />
              <select aria-label="Collateral asset" bind:value={() => give.id, id => choose('give', id)}>
                {#each usable as p (p.id)}
                  <option value={p.id}>{choice(p, usable)}</option>
                {/each}
              </select>
            </div>
            <p class="under small"><span>on {chainName(give.chain)}</span><span>{usd(f.h.collateralValue)}</span></p>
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
                aria-invalid={f.wantProblem !== '' || f.over || rejection !== ''}
                aria-describedby="why over"
              >
              <Icon symbol={ticker(take)} />
              <select aria-label="Asset to borrow" bind:value={() => take.id, id => choose('take', id)}>
                {#each usable.filter(p => p.id !== give.id) as p (p.id)}
                  <option value={p.id}>{choice(p, usable)}</option>
                {/each}
              </select>
            </div>
            <p class="under small"><span>on {chainName(take.chain)}</span><span>{usd(f.h.debtValue, 'up')}</span></p>
            <div class="cost">
              {#await later then m}
                <m.MonthlyCost
                  debt={{ pool: take, amount: f.borrowed, apy: told?.after?.healthFactor ? told.poolAfter?.borrowApy : undefined }}
                />
              {/await}
            </div>
            {@render note('why', f.wantProblem || rejection || misread(form.want))}
          </div>
          <div class="slide" style:--at={f.at} style:--most={f.mostAt}>
            <input
              type="range"
              min="0"
              max="100"
              value={Math.round(f.at * 100)}
              oninput={slide}
              aria-label="Amount to borrow"
              aria-valuetext="{form.want} {ticker(take)}, health factor {f.h.healthFactorShown ?? 'infinite'}{f.sold
                ? `, liquidation starts if ${ticker(give)} falls by ${Math.floor(f.sold.fallPermille / 10)}%`
                : ''}"
            >
          </div>
          <p class="scale small"><span>Max {amount(f.most, take)}</span></p>
          <div id="over" aria-live="polite">
            {#if f.over && !f.problem}
              <p class="says">
                {#if f.illiquid}
                  The pool can lend {Number(available(take)) > 0 ? `only ${coins(available(take), take)}` : `no ${ticker(take)}`} now.
                {:else}
                  This collateral allows at most {coins(f.most, take)}.
                {/if}
              </p>
              {#if Number(f.most) > 0}
                <button type="button" onclick={() => (form.want = editable(f.most, take))}>Use {amount(f.most, take)}</button>
              {/if}
            {/if}
          </div>
        </div>

        <div class="part" bind:this={addressFields}>
          {#await later then m}
            <m.NoSigner chain={give.chain} />
            <m.Address
              label="Address that receives the {ticker(take)}"
              bind:value={() => to, text => (addresses[`to ${take.chain}`] = text)}
              {payee}
            />
            <m.Address
              label="Collateral return address"
              bind:value={() => back, text => (addresses[`back ${give.chain}`] = text)}
              payee={refundee}
              note="Do not use an exchange’s address."
            />
            <m.RepaymentOptions
              symbol={ticker(give)}
              {unsigned}
              invoice={payee.feeOnTop}
              bind:autoReturn={form.autoReturn}
              bind:returnOverpayment={form.returnOverpayment}
            />
          {/await}
        </div>
        <aside class="part" aria-label="Loan overview">
          {#await later then m}
            <m.LoanOverview {give} {take} {quote} collateral={f.collateral} borrowed={f.borrowed} estimate={f.h} sold={f.sold} />
            <m.Steps {give} {take} {returning} {unsigned} />
            {#if give.id === 'btc'}
              <m.EscrowElsewhere />
            {/if}
          {/await}
        </aside>

        <div class="act">
          {#if !f.problem && f.h.healthFactorShown}
            <p class="phone small">
              Health factor <Rating shown={f.h.healthFactorShown} />
              {f.sold && take.stable ? `· Liquidation price ${price(f.sold.price, 'up')}` : ''}
            </p>
          {/if}
          {#if blank >= 0 && !f.problem && !f.over}
            <button type="button" class="main large" onclick={() => addressFields?.querySelectorAll('input')[blank]?.focus()}>
              Enter your {ticker(blank === 0 ? take : give)} address
            </button>
          {:else}
            <Submit label={unsigned ? 'Continue without a wallet' : 'Review loan'} {why} {unsigned} large />
          {/if}
        </div>
      </form>
    {/if}
    {#await import('./more.ts') then m}
      <m.Open />
    {/await}
  {/snippet}
</Fresh>

<style>
.about {
  margin-top: var(--s2);
  color: var(--soft);
}
.sum {
  grid-template-columns: 1fr auto auto;
  align-items: center;
}
.sum select {
  border-left: 0;
  padding-left: var(--s1);
}
/* Reserves the room of the parts that are loaded later, so that the form does not move. */
.try {
  min-height: 3.5rem;
  margin-top: var(--s3);
}
.cost {
  min-height: 1.5rem;
}
</style>
