<script lang="ts">
import { account, activities, health, pools as readPools, soldBelow } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { bare, bps, clock, coins, percent, short, usd, when } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { deposits, loan, title } from '../lib/journey.ts'
import { readPayout } from '../lib/payout.ts'
import { route } from '../lib/route.svelte.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, refusal, usualWait } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import Line from '../parts/Line.svelte'
import LowHealth from '../parts/LowHealth.svelte'
import PayOut from '../parts/PayOut.svelte'
import Slip from '../parts/Slip.svelte'
import Term from '../parts/Term.svelte'

const id = route.id
const data = live([`account:${id}`, 'markets', 'sessions'], async c => {
  const [a, list, pools] = await Promise.all([account(c, id), activities(c, id), readPools(c)])
  const all = [...(list.local ?? []), ...list.activities]
  const outflow = a.loan?.outflow
  const payout = outflow ? await readPayout(c, outflow) : undefined
  return { c, account: a, activities: all, payout: payout?.o, why: payout?.w, left: payout?.left, pools }
})

const view = $derived.by(() => {
  const v = data.value
  const l = v?.account.loan
  if (!v || !l) return undefined
  const give = v.pools.find(p => p.id === l.collateralPool)
  const take = v.pools.find(p => p.id === l.pool)
  if (!give || !take) return undefined
  const at = (pool: string) => v.account.health.positions.find(p => p.pool === pool)
  const owed = at(take.id)?.owed ?? '0'
  const fullRepay = at(take.id)?.fullRepay
  const kept = at(give.id)?.supplied ?? '0'
  const most = at(take.id)?.maxBorrow ?? '0'
  const returned = l.autoReturn?.collateral
  // After a failed payout the owner withdraws, as in a loan without an automatic return.
  const auto = returned?.state === 'FAILED' ? undefined : returned
  const back = v.activities.find(a => a.kind === 'withdraw' && a.pool === give.id && a.status !== 'failed')
  const paid = v.payout?.paid ?? false
  const waits = l.phase === 'WAITING'
  // Until the coins are there: what the terms come to.
  const collateral = [{ pool: give, amount: waits ? l.collateral : kept }]
  const debt = [{ pool: take, amount: waits ? l.amount : owed }]
  const h = v.account.health
  const will = health(collateral, debt)
  return {
    ...v,
    waits,
    pledge: waits ? l.collateral : kept,
    worth: waits ? will.collateralValue : h.collateralValue,
    ltvBps: waits ? will.ltvBps : h.ltvBps,
    health: waits ? will.healthFactorShown : healthOf(h, v.pools),
    sold: soldBelow(collateral, debt),
    loan: l,
    give,
    take,
    owed,
    fullRepay,
    repayment: at(take.id)?.repayment,
    topUp: at(give.id)?.topUp,
    kept,
    most,
    back,
    auto,
    returning: auto !== undefined && auto.state !== 'SENDING' && auto.state !== 'COMPLETE',
    paid,
    stops: loan(v, give),
    repaid: l.phase === 'GRANTED' && Number(owed) === 0,
  }
})

let more = $state<'' | 'borrow' | 'add'>('')

function getBack() {
  const v = view
  const signer = v?.account.controllers[0]
  if (!v || !signer) return
  sign({
    ask: { action: 'Withdraw', signer, account: id, pool: v.give.id, amount: 'max', to: v.loan.refundTo },
    says: `your ${v.give.symbol} back to ${short(bare(v.loan.refundTo))}`,
    next: (_, outflow) => (outflow ? `#/payout/${outflow}` : `#/loan/${id}`),
  })
}
/** Its terms hold, or will. */
const runs = $derived(view !== undefined && (view.waits || (view.loan.phase === 'GRANTED' && !view.repaid)))
const mine = $derived(
  view?.account.controllers.includes(wallet.current?.signer ?? '') || wallet.test.some(w => view?.account.controllers.includes(w.signer)),
)
</script>

<svelte:head
  ><title>
    {view ? (view.repaid ? 'Repaid' : view.paid ? `Paid: ${coins(view.loan.amount, view.take)}` : title(view.stops)) : 'Loan'} · Coffer
  </title></svelte:head
>

{#if !data.value}
  <h1>Your <b>loan</b></h1>
{/if}
<Fresh of={data} rows={5}>
  {#snippet children(v)}
    {#if !view}
      <h1>This is <b>no simple loan</b>.</h1>
      <section class="part">
        <p>The account {id} has no terms of a loan.</p>
        <a class="button" href="#/account/{v.account.id}">See the account</a>
      </section>
    {:else}
      <p class="ref">Loan {short(id)} · as of {clock(data.at)}, by {net.node}</p>
      {#if view.waits}
        {#if deposits(view).length === 0}
          <h1>
            Send <b>{coins(view.loan.missing ?? view.loan.collateral, view.give, 'up')}</b>, get
            <b>{coins(view.loan.amount, view.take)}</b>.
          </h1>
        {:else}
          <h1>
            Your <b>{coins(view.loan.collateral, view.give)}</b> are arriving. Then <b>{coins(view.loan.amount, view.take)}</b> are paid.
          </h1>
        {/if}
      {:else if view.repaid && view.returning}
        <h1><b>Repaid.</b> Your {view.give.symbol} will come back by itself.</h1>
      {:else if view.repaid && view.back}
        <h1><b>Repaid.</b> Your {view.give.symbol} {view.back.paid ? 'is back' : 'is on its way back'}.</h1>
      {:else if view.repaid && view.auto}
        <h1><b>Repaid.</b> No {view.give.symbol} is left to return.</h1>
      {:else if view.repaid}
        <h1><b>Repaid.</b> Get your <b>{coins(view.kept, view.give)}</b> back.</h1>
      {:else if view.loan.phase === 'GRANTED' && !view.paid}
        <h1>Your <b>{coins(view.loan.amount, view.take)}</b> are on their way.</h1>
      {:else if view.loan.phase === 'GRANTED'}
        <h1>You owe <b>{coins(view.owed, view.take, 'up')}</b>. Your <b>{coins(view.kept, view.give)}</b> is kept until you repay.</h1>
      {:else}
        <h1>The time is over. What you sent <b>{view.loan.phase === 'RETURNED' ? 'went back' : 'is going back'}</b>.</h1>
      {/if}

      <LowHealth account={id} shown={view.waits ? null : view.health} delay={v.account.health.liquidationDelay} />

      {#if !view.paid}
        <section class="part">
          <header>
            <h2>Journey</h2>
            <small>{view.waits ? `terms hold until ${when(view.loan.until)}` : ''}</small>
          </header>
          <Line stops={view.stops} flat />
        </section>
      {/if}

      <div class="two">
        <div>
          {#if view.waits && Number(view.loan.missing ?? '0') > 0}
            <section class="part">
              <header>
                <h2>{deposits(view).length > 0 ? 'Something is missing' : 'Send your coins'}</h2>
                <small>until {when(view.loan.until)}</small>
              </header>
              <Slip c={v.c} account={id} pool={view.give.id} purpose="supply" amount={view.loan.missing} quote={view.loan.deposit} />
              <p class="small">If nothing comes of it, they go back to {short(bare(view.loan.refundTo))}.</p>
            </section>
          {:else if view.loan.waits}
            <section class="part">
              <h2>Checking the terms</h2>
              <p class="says">{refusal(view.loan.waits)}</p>
            </section>
          {/if}
          {#if view.repaid}
            <section class="part">
              <header>
                <h2>Then</h2>
                <small>{view.auto ? 'nothing to sign' : 'one signature'}</small>
              </header>
              {#if view.auto?.state === 'CONFIRMING'}
                <p>It is sent to <code>{bare(view.loan.refundTo)}</code> once your Bitcoin deposit is final.</p>
              {:else if view.auto?.waits}
                <p class="says">{refusal(view.auto.waits)} Coffer keeps trying.</p>
              {:else if view.returning}
                <p>It will be sent to <code>{bare(view.loan.refundTo)}</code> shortly.</p>
              {:else if view.back?.outflow}
                <p>{coins(view.back.amount, view.give)} to {short(bare(view.loan.refundTo))}.</p>
                <p class="does"><a class="button" href="#/payout/{view.back.outflow}">Watch it arrive</a></p>
              {:else if view.auto}
                <p>You owe nothing any more.</p>
              {:else if mine}
                {#if view.loan.autoReturn}
                  <p class="says">The automatic return failed or was cancelled, and is not repeated.</p>
                {/if}
                <p>You owe nothing any more. One signature sends all of it to <code>{bare(view.loan.refundTo)}</code>.</p>
                <div class="act"><button type="button" class="main large" onclick={getBack}>Get your {view.give.symbol} back</button></div>
              {:else}
                <p>Connect the wallet that signed this loan.</p>
              {/if}
            </section>
          {:else if view.paid}
            <section class="part">
              <header>
                <h2>Repay</h2>
                <small>all of it, or any part</small>
              </header>
              <Slip
                c={v.c}
                account={id}
                pool={view.take.id}
                purpose="repay"
                amount={view.fullRepay}
                quote={view.repayment}
                label="Amount that clears the debt"
              />
              <p class="small">
                Interest goes on, so the amount is enough for an hour. What is too much stays yours.{view.take.chain === 'eth'
                  ? ' Sending takes a little ETH.'
                  : ''}
              </p>
            </section>
          {/if}
          <section class="part">
            <header><h2>Terms</h2></header>
            <dl class="rows">
              <dt>Interest</dt>
              <dd>{percent(view.take.borrowApy, 'up')} a year<small>variable, no end date</small></dd>
              {#if Number(view.pledge) > 0}
                <dt><Term name="Collateral" /></dt>
                <dd>{coins(view.pledge, view.give)}<small>{usd(view.worth)}</small></dd>
              {/if}
              {#if runs && view.ltvBps !== null}
                <dt><Term name="Loan to value" /></dt>
                <dd>{bps(view.ltvBps)}<small>at most {bps(view.give.ltvBps, 'down')}</small></dd>
              {/if}
              <dt>Paid to</dt>
              <dd><code>{bare(view.loan.to)}</code></dd>
              <dt>{view.give.symbol} back to</dt>
              <dd><code>{bare(view.loan.refundTo)}</code><small>{view.auto ? 'automatically, once you have repaid' : ''}</small></dd>
              {#if view.loan.autoReturn?.overpayment}
                <dt>Overpayment to</dt>
                <dd><code>{bare(view.loan.autoReturn.overpayment.to)}</code></dd>
              {/if}
              {#if runs}
                <dt>Liquidation penalty</dt>
                <dd>{bps(view.give.bonusBps)}<small>of the debt that is liquidated</small></dd>
              {/if}
            </dl>
            {#if view.paid && !view.repaid}
              <p class="does">
                {#if view.account.controllers.includes(wallet.current?.signer ?? '')}
                  <button type="button" aria-expanded={more === 'borrow'} onclick={() => (more = more === 'borrow' ? '' : 'borrow')}>
                    Borrow more
                  </button>
                {/if}
                <button type="button" aria-expanded={more === 'add'} onclick={() => (more = more === 'add' ? '' : 'add')}>
                  Add collateral
                </button>
              </p>
              {#if more === 'borrow'}
                <PayOut action="Borrow" account={id} pool={view.take} most={view.most} />
              {:else if more === 'add'}
                <Slip
                  c={v.c}
                  account={id}
                  pool={view.give.id}
                  purpose="supply"
                  quote={view.topUp}
                  label="Amount that restores a health factor of {(view.topUp?.targetHealthFactorBps ?? 0) / 10_000}"
                  least={view.give.minDeposit}
                  fee={view.give.depositFee}
                  gift={view.loan.collateral}
                />
              {/if}
            {/if}
          </section>
        </div>
        <aside>
          {#if runs}
            <section class="part">
              <Health shown={view.health} symbol={view.give.symbol} today={view.give.price?.low ?? '0'} sold={view.sold} />
              {#if view.waits}
                <p class="small">As it will be once your {view.give.symbol} is here.</p>
              {/if}
            </section>
          {/if}
          {#if view.paid}
            <section class="part">
              <header>
                <h2>Journey</h2>
                {#if view.loan.outflow}
                  <a class="small" href="#/payout/{view.loan.outflow}">payout {view.loan.outflow}</a>
                {/if}
              </header>
              <Line stops={view.stops} />
            </section>
          {:else if view.waits}
            <section class="part">
              <h2>How long it takes</h2>
              <p class="small">
                {view.give.symbol} counts after {usualWait(view.give.chain, v.activities[0]?.requiredConfirmations ?? 6)}. Then the members
                sign, which takes seconds, and {view.take.symbol} is sent on {chainName(view.take.chain)}. You can close this page: the
                cluster goes on, and this address shows where it is.
              </p>
            </section>
          {/if}
        </aside>
      </div>
    {/if}
  {/snippet}
</Fresh>
