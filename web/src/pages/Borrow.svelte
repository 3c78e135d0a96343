<script lang="ts">
import { health, mostLoan, type Pool, type Prepared, prepare, read, soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { live, net, pools } from '../lib/cluster.svelte.ts'
import { amount, bps, coins, editable, exact, mistyped, percent, price, ticker, typed, usd } from '../lib/format.ts'
import { worse } from '../lib/health.ts'
import { testnet } from '../lib/testnet.svelte.ts'
import { tryLoan } from '../lib/try.ts'
import { ownAddress, sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, choice, failure, refusal, usualWait } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import Line from '../parts/Line.svelte'
import Markets from '../parts/Markets.svelte'
import Term from '../parts/Term.svelte'

const all = pools()
const usable = $derived((all.value ?? []).filter(p => p.active && p.price))

let giveId = $state('btc')
let takeId = $state('usdt.eth')
const give = $derived(usable.find(p => p.id === giveId) ?? usable[0])
const take = $derived(usable.find(p => p.id === takeId && p.id !== give?.id) ?? usable.find(p => p.id !== give?.id))
let send = $state('0.5')
let want = $state('12000')
let to = $state('')
let back = $state('')
let autoReturn = $state(true)
let returnOverpayment = $state(true)
const rules = live(['cluster'], async c => (await read(c, '/v1/cluster')).ledgerVersion)
/** The automatic return exists from rules version 3 on. */
const mayReturn = $derived((rules.value ?? 0) >= 3)
const returning = $derived(mayReturn && autoReturn)
const returns = $derived(returning ? { autoReturn: true, ...(returnOverpayment && { overpaymentTo: to }) } : {})
$effect(() => {
  if (take && wallet.test.length > 0 && !to) to = ownAddress(c2(take))
  if (give && wallet.test.length > 0 && !back) back = ownAddress(c2(give))
})
const c2 = (p: Pool) => net.client?.assets[p.id]?.caip2 ?? ''

/** About as much worth in another coin, in two digits: for 0.5 BTC 170 SOL. */
function worthIn(text: string, from: Pool | undefined, to: Pool | undefined): string {
  const worth = Number((from && typed(text, from.decimals)) ?? 0) * Number(from?.price?.low ?? 0)
  const n = worth / Number(to?.price?.low ?? 0)
  return to && Number.isFinite(n) && n > 0 ? editable(Number(n.toPrecision(2)).toFixed(Math.min(to.decimals, 8)), to) : text
}
function choose(side: 'give' | 'take', id: string) {
  const [from, other] = side === 'give' ? [give, take] : [take, give]
  const next = usable.find(p => p.id === id)
  if (id === other?.id && from) choose(side === 'give' ? 'take' : 'give', from.id) // they change places
  if (side === 'give') {
    send = worthIn(send, from, next)
    giveId = id
    back = ''
  } else {
    want = worthIn(want, from, next)
    takeId = id
    to = ''
  }
}

/** All figures of the form. They are estimates until the node has looked at the very text. */
const f = $derived.by(() => {
  if (!give || !take) return undefined
  const collateral = typed(send, give.decimals) ?? '0'
  const borrowed = typed(want, take.decimals) ?? '0'
  const wrong = mistyped(send, give.decimals) || mistyped(want, take.decimals)
  const problem = wrong || (Number(collateral) > 0 ? '' : 'Enter the amount of collateral.')
  const pledge = [{ pool: give, amount: collateral }]
  const debt = [{ pool: take, amount: borrowed }]
  const h = health(pledge, debt)
  const most = mostLoan(pledge, { ...take, cash: testnet.token ? '1000000000000' : take.cash })
  const high = toUnits(take.price?.high ?? '0', 8)
  // Where the collateral would be sold at once: the end of the slider.
  const end =
    high === 0n ? 0n : (toUnits(h.collateralValue, 8) * BigInt(h.liquidationLtvBps) * 10n ** BigInt(take.decimals)) / (10_000n * high)
  const units = toUnits(borrowed, take.decimals)
  const part = (n: bigint) => (end === 0n ? 0 : Math.min(Number((n * 10_000n) / end) / 10_000, 1))
  return {
    collateral,
    borrowed,
    problem,
    h,
    most,
    end,
    at: part(units),
    mostAt: part(toUnits(most, take.decimals)),
    over: units > toUnits(most, take.decimals),
    units,
    sold: soldBelow(pledge, debt),
  }
})

function slide(e: Event & { currentTarget: HTMLInputElement }) {
  if (!f || !take) return
  const n = (f.end * BigInt(e.currentTarget.value)) / 100n
  const unit = 10n ** BigInt(Math.max(n.toString().length - 3, 0)) // three digits are enough to slide to
  want = editable(toDecimal((n / unit) * unit, take.decimals), take)
}

// The node's own figures, 300 ms after the last change.
let preview = $state.raw<{ of: string; prepared?: Prepared; failed?: unknown }>()
const ask = $derived(
  give && take && f && !f.problem && f.units > 0n && to && back && wallet.current && rules.value !== undefined
    ? ({
        action: 'Open loan',
        signer: wallet.current.signer,
        collateral: f.collateral,
        collateralPool: give.id,
        amount: f.borrowed,
        pool: take.id,
        to,
        refundTo: back,
        ...returns,
      } as const)
    : undefined,
)
const key = $derived(ask && JSON.stringify(ask))
const seen = $derived(preview && preview.of === key ? preview : undefined)
$effect(() => {
  const [asked, of, c] = [ask, key, net.client]
  if (!asked || !of || !c) return
  const stop = new AbortController()
  const timer = setTimeout(async () => {
    try {
      preview = { of, prepared: await prepare(c, asked, { signal: stop.signal }) }
    } catch (failed) {
      if (!stop.signal.aborted) preview = { of, failed }
    }
  }, 300)
  return () => {
    clearTimeout(timer)
    stop.abort()
  }
})
const told = $derived(seen?.prepared?.preview)
/** One click on a testnet also lends what is missing. */
const lacks = $derived(testnet.token !== '' && take !== undefined && f !== undefined && toUnits(take.cash, take.decimals) < f.units)
const refused = $derived(told && told.code !== 'OK' && !(lacks && /^(NO_LIQUIDITY|OUTFLOW_CAP)$/.test(told.code)) ? told : undefined)

function next() {
  if (!ask || !give || !take) return
  sign({
    ask,
    says: `borrow ${exact(ask.amount, take)} against ${exact(ask.collateral, give)}`,
    next: p => `#/loan/${p.command.account}`,
  })
}

let trying = $state<{ what: string; time: string }[]>([])
let tried = $state<unknown>()
async function go() {
  if (!net.client || !ask || !give || !take) return
  tried = undefined
  trying = [{ what: 'Starting', time: new Date().toISOString() }]
  try {
    const terms = { give, take, collateral: ask.collateral, amount: ask.amount, to, refundTo: back, returns }
    const id = await tryLoan(net.client, terms, step => {
      trying = [...trying.filter(s => s.what !== 'Starting'), { what: step, time: new Date().toISOString() }]
    })
    location.hash = `#/loan/${id}`
  } catch (error) {
    tried = error
    trying = []
  }
}
const example: Record<string, string> = { eth: '0x…', btc: 'bc1…' }
</script>

<svelte:head><title>Borrow · Coffer</title></svelte:head>

{#if give && take && f && !f.problem}
  <h1>Borrow <b>{coins(f.borrowed, take, 'up')}</b> on {chainName(take.chain)} against <b>{coins(f.collateral, give, 'up')}</b>.</h1>
{:else}
  <h1>Borrow on one chain against <b class="wrap">collateral on another</b>.</h1>
{/if}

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
          {#if trying.length > 0}
            <Line stops={trying.map((s, i) => ({ ...s, at: i === trying.length - 1 ? 'now' : 'done' }))} />
          {:else}
            <button type="button" class="main large" disabled={!ask} onclick={go}>Try it with test coins</button>
            <p class="small">This signs the loan, sends the collateral from the test wallet, and tracks the payout.</p>
            {#if tried}
              <p class="says" role="alert">{failure(tried)}</p>
            {/if}
          {/if}
        </section>
      {/if}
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
                bind:value={send}
                aria-invalid={mistyped(send, give.decimals) !== ''}
                aria-describedby="why"
              >
              <select aria-label="Collateral asset" bind:value={() => give.id, id => choose('give', id)}>
                {#each usable as p (p.id)}
                  <option value={p.id}>{choice(p, usable)}</option>
                {/each}
              </select>
            </div>
            <p class="under small"><span>on {chainName(give.chain)}</span><span>{usd(f.h.collateralValue)}</span></p>
          </div>
          <div class="field">
            <label for="get">Amount to borrow</label>
            <div class="sum">
              <input
                id="get"
                inputmode="decimal"
                autocomplete="off"
                bind:value={want}
                aria-invalid={mistyped(want, take.decimals) !== '' || f.over || refused !== undefined}
                aria-describedby="why"
              >
              <select aria-label="Asset to borrow" bind:value={() => take.id, id => choose('take', id)}>
                {#each usable.filter(p => p.id !== give.id) as p (p.id)}
                  <option value={p.id}>{choice(p, usable)}</option>
                {/each}
              </select>
            </div>
            <p class="under small"><span>on {chainName(take.chain)}</span><span>{usd(f.h.debtValue, 'up')}</span></p>
          </div>
          <div class="slide" style:--at={f.at} style:--most={f.mostAt}>
            <input
              type="range"
              min="0"
              max="100"
              value={Math.round(f.at * 100)}
              oninput={slide}
              aria-label="Amount to borrow"
              aria-valuetext="{want} {ticker(take)}, health factor {f.h.healthFactorShown ?? 'infinite'}{f.sold
                ? `, liquidation starts if ${ticker(give)} falls by ${Math.floor(f.sold.fallPermille / 10)}%`
                : ''}"
            >
          </div>
          <p class="scale small"><span>0</span><span>Max {amount(f.most, take)}</span></p>
          <p class="small">
            <i class="hatch"></i> Above the borrow limit. Liquidation starts at {coins(toDecimal(f.end, take.decimals), take)} of debt.
          </p>
          <div id="why" aria-live="polite">
            {#if f.problem}
              <div class="says"><p>{f.problem}</p></div>
            {:else if f.over}
              <div class="says">
                <p>
                  {Number(f.most) > 0
                    ? `This exceeds the maximum by ${coins(toDecimal(f.units - toUnits(f.most, take.decimals), take.decimals), take, 'up')}.`
                    : `You cannot borrow ${ticker(take)} now: the pool has no available liquidity, or the collateral is too small.`}
                </p>
              </div>
              {#if Number(f.most) > 0}
                <button
                  type="button"
                  class="main"
                  onclick={() => {
                    want = editable(f.most, take)
                  }}
                >
                  Use {amount(f.most, take)}
                </button>
              {/if}
            {:else if refused}
              <div class="says"><p>{refusal(refused.code, refused.accepted)}</p></div>
            {:else if seen?.failed}
              <div class="says"><p>{failure(seen.failed)}</p></div>
            {/if}
          </div>
        </div>

        <aside class="part" aria-label="Loan overview">
          <Health shown={worse(told?.after, f.h)} symbol={ticker(give)} today={give.price?.low ?? '0'} sold={f.sold} />
          <table>
            <thead>
              <tr>
                <th><span class="out">Item</span></th>
                <th class="n">Before</th>
                <th class="n">After{told ? '' : ' (estimate)'}</th>
              </tr>
            </thead>
            <tbody>
              <tr>
                <th>Debt</th>
                <td class="n">0</td>
                <td class="n"><strong>{coins(f.borrowed, take, 'up')}</strong></td>
              </tr>
              <tr>
                <th><Term name="Loan to value" /><small>max {bps(give.ltvBps, 'down')}</small></th>
                <td class="n">–</td>
                <td class="n"><strong>{f.h.ltvBps === null ? '–' : bps(told?.after?.ltvBps ?? f.h.ltvBps)}</strong></td>
              </tr>
              <tr>
                <th>Borrow APY <small>variable</small></th>
                <td class="n">{percent(take.borrowApy, 'up')}</td>
                <td class="n"><strong>{percent(told?.poolAfter?.borrowApy ?? take.borrowApy, 'up')}</strong></td>
              </tr>
              <tr>
                <th>Liquidation penalty <small>of the liquidated debt</small></th>
                <td class="n">–</td>
                <td class="n"><strong>{bps(told?.liquidationPenaltyBps ?? give.bonusBps)}</strong></td>
              </tr>
              <tr>
                <th>
                  You receive
                  {#if seen?.prepared && 'maxFee' in seen.prepared.command}
                    <small
                      >at least
                      {amount(toDecimal(f.units - toUnits(seen.prepared.command.maxFee ?? '0', take.decimals), take.decimals), take)}</small
                    >
                  {:else}
                    <small>minus the network fee</small>
                  {/if}
                </th>
                <td class="n"></td>
                <td class="n"><strong>{told?.net ? coins(told.net, take) : coins(f.borrowed, take)}</strong></td>
              </tr>
            </tbody>
          </table>
          <section class="part desk">
            <h2>What happens next</h2>
            <ol class="line">
              <li class="now">
                <span>now</span>
                <div><b>Review and sign the loan</b><small>Signing does not move any funds.</small></div>
              </li>
              <li class="next">
                <span>then</span>
                <div>Send your {ticker(give)}<small>It is supplied to the pool and earns interest.</small></div>
              </li>
              <li class="next">
                <span></span>
                <div>Your deposit is final after {usualWait(give.chain, give.chain === 'btc' ? 6 : 0)}</div>
              </li>
              <li class="next">
                <span></span>
                <div>Coffer sends your {ticker(take)}</div>
              </li>
              <li class="next">
                <span>later</span>
                <div>
                  Repay, and
                  {returning ? `your ${ticker(give)} is returned automatically` : `sign a request to withdraw your ${ticker(give)}`}
                </div>
              </li>
            </ol>
          </section>
        </aside>

        <div class="part">
          <div class="field">
            <label for="to">Address that receives the {ticker(take)}</label><input
              id="to"
              class="mono"
              autocomplete="off"
              spellcheck="false"
              bind:value={to}
              placeholder="{example[take.chain] ?? ''} your address on {chainName(take.chain)}"
            >
          </div>
          <div class="field">
            <label for="back">Collateral return address</label><input
              id="back"
              class="mono"
              autocomplete="off"
              spellcheck="false"
              bind:value={back}
              placeholder="{example[give.chain] ?? ''} your address on {chainName(give.chain)}"
            >
            <p class="under small">Your collateral is returned here after you repay, or if the loan is not granted.</p>
          </div>
          {#if mayReturn}
            <label class="option"
              ><input type="checkbox" bind:checked={autoReturn}> Return my {ticker(give)} automatically after I repay</label
            >
            {#if autoReturn}
              <label class="option">
                <input type="checkbox" bind:checked={returnOverpayment}>
                Send any overpayment to the address that receives the loan
              </label>
            {/if}
          {/if}
          <p class="says">
            Your collateral can be lent to other borrowers, which can delay its return. It can be liquidated if your health factor falls
            below 1.
          </p>
        </div>
        <div class="act">
          <p class="phone small">
            {f.problem ||
              `Health factor ${f.h.healthFactorShown ?? '–'}${f.sold ? ` · Liquidation price ${price(f.sold.price, 'up')}` : ''}`}
          </p>
          <button type="submit" class="main large" disabled={!ask || f.over}>Review loan</button>
        </div>
      </form>
    {/if}
    {#if wallet.current}
      {#await import('./more.ts') then m}
        <m.Open />
      {/await}
    {/if}
    <Markets pools={list} />
  {/snippet}
</Fresh>
