<script lang="ts">
import { account, activities, health, pools as readPools, soldBelow } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { bare, bps, clock, coins, exact, percent, short, ticker, usd, when } from '../lib/format.ts'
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
    says: `withdraw your ${ticker(v.give)} to ${short(bare(v.loan.refundTo))}`,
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
      <h1>This account is <b>not a simple loan</b>.</h1>
      <section class="part">
        <p>Account {id} has no loan terms. Its positions are on the account page.</p>
        <a class="button" href="#/account/{v.account.id}">View account</a>
      </section>
    {:else}
      <p class="ref">Loan {short(id)} · updated at {clock(data.at)} from {net.node}</p>
      {#if view.waits}
        {#if deposits(view).length === 0 || Number(view.loan.missing) > 0}
          <h1>
            {deposits(view).length > 0 ? 'Send another' : 'Send'}
            <b class="wrap anywhere">{exact(view.loan.missing ?? view.loan.collateral, view.give)}</b> to borrow
            <b>{coins(view.loan.amount, view.take)}</b>.
          </h1>
        {:else}
          <h1>
            Your <b>{coins(view.loan.collateral, view.give)}</b> deposit is pending. Your <b>{coins(view.loan.amount, view.take)}</b> loan
            is paid next.
          </h1>
        {/if}
      {:else if view.repaid && view.returning}
        <h1><b>Repaid.</b> Your {ticker(view.give)} will be returned automatically.</h1>
      {:else if view.repaid && view.back}
        <h1><b>Repaid.</b> Your {ticker(view.give)} {view.back.paid ? 'has been returned' : 'is being returned'}.</h1>
      {:else if view.repaid && view.auto}
        <h1><b>Repaid.</b> No {ticker(view.give)} is left to return.</h1>
      {:else if view.repaid}
        <h1><b>Repaid.</b> You can withdraw your <b>{coins(view.kept, view.give)}</b>.</h1>
      {:else if view.loan.phase === 'GRANTED' && !view.paid}
        <h1>Your <b>{coins(view.loan.amount, view.take)}</b> loan is being paid out.</h1>
      {:else if view.loan.phase === 'GRANTED'}
        <h1>You owe <b>{coins(view.owed, view.take, 'up')}</b> against <b>{coins(view.kept, view.give)}</b> of collateral.</h1>
      {:else}
        <h1>
          This loan <b>has expired</b>. Any collateral that you sent {view.loan.phase === 'RETURNED' ? 'has been' : 'will be'} returned.
        </h1>
      {/if}

      <LowHealth account={id} shown={view.waits ? null : view.health} delay={v.account.health.liquidationDelay} />

      {#if !view.paid}
        <section class="part">
          <header>
            <h2>Progress</h2>
            <small>{view.waits ? `Terms valid until ${when(view.loan.until)}` : ''}</small>
          </header>
          <Line stops={view.stops} flat />
        </section>
      {/if}

      <div class="two">
        <div>
          {#if view.waits && Number(view.loan.missing ?? '0') > 0}
            <section class="part">
              <header>
                <h2>{deposits(view).length > 0 ? 'Send the remaining collateral' : 'Send your collateral'}</h2>
                <small>Deadline: {when(view.loan.until)}</small>
              </header>
              <Slip c={v.c} account={id} pool={view.give.id} purpose="supply" amount={view.loan.missing} quote={view.loan.deposit} />
              <p class="small">If the loan is not granted, your collateral is returned to {short(bare(view.loan.refundTo))}.</p>
            </section>
          {:else if view.loan.waits}
            <section class="part">
              <h2>{view.waits ? 'The loan cannot be granted yet' : 'The collateral cannot be returned yet'}</h2>
              <p class="says">{refusal(view.loan.waits)}</p>
            </section>
          {/if}
          {#if view.repaid}
            <section class="part">
              <header>
                <h2>Collateral return</h2>
                <small>{view.auto ? 'No signature needed' : 'Needs your signature'}</small>
              </header>
              {#if view.auto?.state === 'CONFIRMING'}
                <p>Your collateral will be sent to <code>{bare(view.loan.refundTo)}</code> once your Bitcoin deposit is final.</p>
              {:else if view.auto?.waits}
                <p class="says">{refusal(view.auto.waits)} Coffer retries automatically.</p>
              {:else if view.returning}
                <p>Your collateral will be sent to <code>{bare(view.loan.refundTo)}</code> shortly.</p>
              {:else if view.back?.outflow}
                <p>Payout of {coins(view.back.amount, view.give)} to {short(bare(view.loan.refundTo))}.</p>
                <p class="does"><a class="button" href="#/payout/{view.back.outflow}">Track payout</a></p>
              {:else if view.auto}
                <p>Your debt is fully repaid.</p>
              {:else if mine}
                {#if view.loan.autoReturn}
                  <p class="says">The automatic return failed or was canceled, and Coffer will not retry it.</p>
                {/if}
                <p>
                  Your debt is fully repaid. Sign one request to withdraw all of your collateral to <code>{bare(view.loan.refundTo)}</code>.
                </p>
                <div class="act"><button type="button" class="main large" onclick={getBack}>Withdraw {ticker(view.give)}</button></div>
              {:else}
                <p>Connect the wallet that signed this loan.</p>
              {/if}
            </section>
          {:else if view.paid}
            <section class="part">
              <header>
                <h2>Repay</h2>
                <small>In full or in part</small>
              </header>
              <Slip
                c={v.c}
                account={id}
                pool={view.take.id}
                purpose="repay"
                amount={view.fullRepay}
                quote={view.repayment}
                label="Amount to repay in full"
              />
              <p class="small">
                The amount includes interest for the next hour. Any overpayment
                {view.auto && view.loan.autoReturn?.overpayment
                  ? 'is returned if it covers the network fee'
                  : 'is credited to the loan’s account'}.{view.take.chain === 'eth' ? ' You need some ETH for gas.' : ''}
              </p>
            </section>
          {/if}
          <section class="part">
            <header><h2>Terms</h2></header>
            <dl class="rows">
              <dt>Borrow APY</dt>
              <dd>{percent(view.take.borrowApy, 'up')}<small>variable, no due date</small></dd>
              {#if Number(view.pledge) > 0}
                <dt><Term name="Collateral" /></dt>
                <dd>{coins(view.pledge, view.give)}<small>{usd(view.worth)}</small></dd>
              {/if}
              {#if runs && view.ltvBps !== null}
                <dt><Term name="Loan to value" /></dt>
                <dd>{bps(view.ltvBps)}<small>max {bps(view.give.ltvBps, 'down')}</small></dd>
              {/if}
              <dt>Payout address</dt>
              <dd><code>{bare(view.loan.to)}</code></dd>
              <dt>Collateral return address</dt>
              <dd><code>{bare(view.loan.refundTo)}</code><small>{view.auto ? 'returned automatically after you repay' : ''}</small></dd>
              {#if view.loan.autoReturn?.overpayment}
                <dt>Overpayment address</dt>
                <dd><code>{bare(view.loan.autoReturn.overpayment.to)}</code></dd>
              {/if}
              {#if runs}
                <dt>Liquidation penalty</dt>
                <dd>{bps(view.give.bonusBps)}<small>of the liquidated debt</small></dd>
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
              <Health shown={view.health} symbol={ticker(view.give)} today={view.give.price?.low ?? '0'} sold={view.sold} />
              {#if view.waits}
                <p class="small">These figures are estimates until the loan is granted.</p>
              {/if}
            </section>
          {/if}
          {#if view.paid}
            <section class="part">
              <header>
                <h2>Progress</h2>
                {#if view.loan.outflow}
                  <a class="small" href="#/payout/{view.loan.outflow}">Payout {view.loan.outflow}</a>
                {/if}
              </header>
              <Line stops={view.stops} />
            </section>
          {:else if view.waits}
            <section class="part">
              <h2>How long it takes</h2>
              <p class="small">
                Your {ticker(view.give)} counts as collateral after
                {usualWait(view.give.chain, v.activities[0]?.requiredConfirmations ?? 6)}. The members then sign the payout within seconds
                and send your {ticker(view.take)} on {chainName(view.take.chain)}. You can close this page and return to its URL later.
              </p>
            </section>
          {/if}
        </aside>
      </div>
    {/if}
  {/snippet}
</Fresh>
