<script lang="ts">
import { account, activities, pools as readPools, summary as readSummary } from 'coffer-sdk'
import { unsignedLoan } from 'coffer-sdk/unsigned/loan.ts'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import { untrack } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { agreedTerms, hasTerms, type LoanTerms as Terms } from '../lib/confirm.ts'
import { liveDepth } from '../lib/finality.svelte.ts'
import { clock, coins, price, short, ticker, when } from '../lib/format.ts'
import { deposits, title } from '../lib/journey.ts'
import { loanPage } from '../lib/loan.ts'
import { type Payout, readPayout } from '../lib/payout.ts'
import { depth } from '../lib/position.ts'
import { route } from '../lib/route.svelte.ts'
import { unseenCollateral } from '../lib/transfers.svelte.ts'
import { verifiedPage } from '../lib/unsigned.ts'
import { usualWait } from '../lib/wait.ts'
import { refusal } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import Leftovers from '../parts/Leftovers.svelte'
import Line from '../parts/Line.svelte'
import LoanBalances from '../parts/LoanBalances.svelte'
import LoanHalt from '../parts/LoanHalt.svelte'
import LoanHeadline from '../parts/LoanHeadline.svelte'
import LoanReturn from '../parts/LoanReturn.svelte'
import LoanSales from '../parts/LoanSales.svelte'
import LoanTerms from '../parts/LoanTerms.svelte'
import LowHealth from '../parts/LowHealth.svelte'
import Manage from '../parts/Manage.svelte'
import PriceChart from '../parts/PriceChart.svelte'
import Remainder from '../parts/Remainder.svelte'
import SaveReceipt from '../parts/SaveReceipt.svelte'
import Slip from '../parts/Slip.svelte'
import ThresholdCut from '../parts/ThresholdCut.svelte'
import Transfers from '../parts/Transfers.svelte'
import UnsignedReturn from '../parts/UnsignedReturn.svelte'
import UnsignedTerms from '../parts/UnsignedTerms.svelte'
import Warnings from '../parts/Warnings.svelte'

/** The verified receipt of an unsigned loan. It must not change. */
const props: { receipt?: Receipt } = $props()
const receipt = untrack(() => props.receipt)
const id = receipt?.account ?? route.id
let payout: Payout | undefined
const data = live([`account:${id}`, 'markets', 'sessions'], async c => {
  const [list, pools] = await Promise.all([activities(c, id), readPools(c)])
  // The account is read last, so that its amounts to send allow for every transfer that the page lists.
  const a = await (receipt ? unsignedLoan(c, receipt) : account(c, id))
  if (!a) throw new Error('The node does not have this loan.')
  const outflow = a.loan?.outflow
  // A node may lack an archived payout, and the loan must stay manageable without it.
  if (outflow && !payout?.o.paid) payout = await readPayout(c, outflow).catch(() => payout)
  const all = [...(list.local ?? []), ...list.activities]
  return { c, account: a, activities: all, payout: payout?.o, why: payout?.w, left: payout?.left, pools }
})
// Nodes of earlier releases have no summary, and the loan must stay manageable without it.
const summaryReading = live([`account:${id}`], c => readSummary(c, id))
const summary = $derived(summaryReading.failed ? undefined : summaryReading.value)
const usualDepth = liveDepth()
let confirmed: Terms | undefined
const terms = live([], async c => (confirmed ??= receipt ? undefined : await agreedTerms(c, id)))
// The page leaves a node that contradicts the terms, and takes its next reading from another.
$effect(() => {
  if (!data.value || !terms.value || hasTerms(data.value.account, terms.value)) return
  const { link, nodes } = data.value.c
  link.at = (untrack(() => link.at) + 1) % nodes.length
})
$effect(() => {
  if (data.value?.account.escrow) location.replace(`#/escrow/${id}`)
  const page = !receipt && data.value && verifiedPage(data.value.c, data.value.account)
  if (page) location.replace(page)
})
const transfer = $derived(data.value && unseenCollateral(data.value.c, data.value.account))
const unseen = $derived(transfer?.txid ? transfer.amount : undefined)
const view = $derived(data.value && loanPage(data.value, unseen, terms.value, summary))
const addresses = $derived(receipt?.terms ?? view?.addresses)
const tab = $derived.by(() => {
  if (!view) return 'Loan'
  if (!view.runs) return view.ending ?? 'Expired'
  if (view.liquidated) return Number(view.kept) > 0 ? 'Partly liquidated' : 'Liquidated'
  if (view.unpaid) return 'Not paid out'
  return view.paid ? `Paid: ${coins(view.loan.amount, view.take)}` : title(view.stops)
})
</script>

<svelte:head><title>{tab} · Coffer</title></svelte:head>

{#snippet links()}
  <p class="small help">
    <a href="#/account/{id}">All activity and account settings</a>
    {#if view?.loan.outflow}
      <a href="#/payout/{view.loan.outflow}">Payout {view.loan.outflow}</a>
    {/if}
  </p>
{/snippet}

{#if !data.value}
  <h1>Your <b>loan</b></h1>
{/if}
<Fresh of={data} rows={5}>
  {#snippet children(v)}
    {#if v.account.escrow}
      <h1>Escrow <b>loan</b></h1>
    {:else if !receipt && (v.account.loan?.receipt || terms.value?.receipt)}
      <h1>Unsigned <b>loan</b></h1>
      <p class="says" role="status">The loan appears once a node reports terms that match its ID.</p>
    {:else if !view}
      <h1>This account is <b>not a simple loan</b>.</h1>
      <section class="part">
        <p>Account {id} has no loan terms. Its positions are on the account page.</p>
        <a class="button" href="#/account/{v.account.id}">View account</a>
      </section>
    {:else}
      <p class="ref">Loan {short(id)}{view.missing ? '' : ` · updated at ${clock(data.at)} from ${net.node}`}</p>
      <LoanHeadline {view} asked={transfer !== undefined} />

      <LowHealth shown={view.waits ? null : view.health} delay={v.account.health.liquidationDelay} />
      {#if view.runs && !view.missing}
        <section class="part two even">
          <div>
            <Health shown={view.health} symbol={ticker(view.give)} today={view.give.price?.low ?? '0'} sold={view.sold} />
            {#if view.soldAbove}
              <p>The loan can also be liquidated if {ticker(view.take)} is above <b>{price(view.soldAbove)}</b>.</p>
            {/if}
            {#if view.waits}
              <p class="small">These figures are estimates until the loan is granted.</p>
            {/if}
          </div>
          {#if !view.waits}
            {const above = $derived(view.give.stable ? view.soldAbove : undefined)}
            <div><PriceChart c={v.c} pool={above ? view.take : view.give} liquidationPrice={above ?? view.sold?.price} /></div>
          {/if}
        </section>
      {/if}
      <ThresholdCut after={v.account.health.afterCuts} pools={view.pools} />
      <LoanHalt {view} />

      {#if view.runs && !view.paid && !view.unpaid && (!view.missing || unseen)}
        <section class="part">
          <header>
            <h2>Progress</h2>
            <small>{view.waits && !view.missing ? `Terms valid until ${when(view.loan.until)}` : ''}</small>
          </header>
          <Line stops={view.stops} flat />
        </section>
      {/if}

      <div class="two form">
        <div>
          <LoanSales sales={summary?.sales ?? []} pools={v.pools} />
          {#if receipt}
            <UnsignedTerms c={v.c} terms={receipt.terms} stage={view.waits ? 'unfunded' : view.runs ? 'active' : 'ended'} />
            {#if view.waits}
              <SaveReceipt c={v.c} {receipt} />
            {/if}
          {/if}
          <Transfers c={v.c} account={id} activities={v.activities} />
          {#if view.missing}
            {const quote = $derived(view.loan.deposit)}
            {const earlier = $derived(deposits(view)[0])}
            <section class="part">
              <header>
                <h2>{transfer ? 'Your transfer' : view.sent ? 'Send the remaining collateral' : 'Send your collateral'}</h2>
                {#if quote && Number(quote.fee) > 0 && Date.parse(quote.validUntil) < Date.parse(view.loan.until)}
                  <small>Includes fees until {when(quote.validUntil)}</small>
                {:else}
                  <small>Deadline: {when(view.loan.until)}</small>
                {/if}
              </header>
              {#if addresses}
                <Slip c={v.c} account={id} pool={view.give.id} purpose="supply" amount={view.missing} {quote} />
                <p class="small">Confirmation takes {usualWait(view.give.chain, earlier ? depth(earlier) : usualDepth(view.give.id))}.</p>
              {:else}
                <p class="says" role="status">The deposit address appears once enough nodes confirm the terms of this loan.</p>
              {/if}
            </section>
          {:else if receipt && !view.runs}
            <UnsignedReturn {view} />
          {:else if view.loan.waits && view.loan.status !== 'confirming'}
            <section class="part">
              <h2>{view.waits ? 'The loan cannot be granted yet' : 'The collateral cannot be returned yet'}</h2>
              <p class="says">{refusal(view.loan.waits)}</p>
            </section>
          {/if}
          {#if view.remainder}
            <Remainder {view} waits={view.remainder.waits} />
          {/if}
          {#if view.ending && !receipt}
            <LoanReturn {view} />
          {:else if view.loan.phase === 'GRANTED' && (!view.remainder || view.remainder.waits)}
            <Manage c={v.c} account={v.account} activities={v.activities} pools={v.pools} />
          {/if}
          <Leftovers account={v.account} activities={v.activities} pools={v.pools} />
        </div>
        <aside>
          {#if view.missing}
            <LoanTerms {view}>
              <p class="small">
                Any excess adds to your collateral. If the loan is not granted by {when(view.loan.until)}, your collateral is returned.
              </p>
              <Warnings c={v.c} account={id} shown={null} />
              {@render links()}
            </LoanTerms>
          {:else}
            {#if summary && !view.waits}
              <LoanBalances {summary} pools={v.pools} borrowed={view.take.id} />
            {/if}
            {#if view.runs}
              <Warnings c={v.c} account={id} shown={view.waits ? null : view.health} />
            {/if}
          {/if}
        </aside>
        {#if !view.missing}
          <div>
            {#if view.runs || !receipt}
              <LoanTerms {view} />
            {/if}
            {#if receipt && !view.waits}
              <SaveReceipt c={v.c} {receipt} />
            {/if}
            {@render links()}
          </div>
        {/if}
      </div>
    {/if}
  {/snippet}
</Fresh>
