<script lang="ts">
import { account, activities, pools as readPools, summary as readSummary } from 'coffer-sdk'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import { untrack } from 'svelte'
import { live } from '../lib/cluster.svelte.ts'
import { agreedTerms, hasTerms, type LoanTerms as Terms } from '../lib/confirm.ts'
import { findLoan } from '../lib/find-loan.ts'
import { coins, price, short, ticker, when } from '../lib/format.ts'
import { title } from '../lib/journey.ts'
import { type LoanPage, loanPage, nextStep } from '../lib/loan.ts'
import { loanIds } from '../lib/mine.svelte.ts'
import { openedLinks } from '../lib/opened-link.svelte.ts'
import { type Payout, readPayout } from '../lib/payout.ts'
import { isRemembered } from '../lib/receipts.svelte.ts'
import { route } from '../lib/route.svelte.ts'
import { unseenCollateral } from '../lib/transfers.svelte.ts'
import { verifiedPage } from '../lib/unsigned.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { refusal } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import Leftovers from '../parts/Leftovers.svelte'
import Line from '../parts/Line.svelte'
import LinkReminder from '../parts/LinkReminder.svelte'
import LoanAddresses from '../parts/LoanAddresses.svelte'
import LoanBalances from '../parts/LoanBalances.svelte'
import LoanDeposit from '../parts/LoanDeposit.svelte'
import LoanHalt from '../parts/LoanHalt.svelte'
import LoanHeadline from '../parts/LoanHeadline.svelte'
import LoanReturn from '../parts/LoanReturn.svelte'
import LoanSales from '../parts/LoanSales.svelte'
import LoanTerms from '../parts/LoanTerms.svelte'
import Manage from '../parts/Manage.svelte'
import PriceChart from '../parts/PriceChart.svelte'
import Remainder from '../parts/Remainder.svelte'
import SaveReceipt from '../parts/SaveReceipt.svelte'
import ThresholdCut from '../parts/ThresholdCut.svelte'
import Transfers from '../parts/Transfers.svelte'
import UnsignedReturn from '../parts/UnsignedReturn.svelte'
import Warnings from '../parts/Warnings.svelte'

/** The verified receipt of an unsigned loan. It must not change. */
const props: { receipt?: Receipt } = $props()
const receipt = untrack(() => props.receipt)
const id = receipt?.account ?? route.id
let payout: Payout | undefined
const data = live([`account:${id}`, 'markets', 'sessions'], async c => {
  const [list, pools] = await Promise.all([activities(c, id), readPools(c)])
  // The account is read last, so that its amounts to send allow for every transfer that the page lists.
  const a = await (receipt ? findLoan(c, receipt) : account(c, id))
  if (!a) throw new Error('The node does not have this loan.')
  const outflow = a.loan?.outflow
  // A node may lack an archived payout, and the loan must stay manageable without it.
  if (outflow && !payout?.o.paid) payout = await readPayout(c, outflow).catch(() => payout)
  const all = [...(list.local ?? []), ...list.activities]
  return { c, account: a, activities: all, payout: payout?.o, why: payout?.w, left: payout?.left, pools }
})
// A node may fail to read its history, and the loan must stay manageable without the summary.
const summaryReading = live([`account:${id}`], c => readSummary(c, id))
const summary = $derived(summaryReading.failed ? undefined : summaryReading.value)
const remembered = $derived(receipt !== undefined && isRemembered(receipt))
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
/** No node can make a loan look like the user's own: the ID of a signed one derives from its wallet, and an unsigned one is remembered. */
const signed = live([], async c => {
  const signer = wallet.current?.signer
  return !receipt && signer && (await loanIds(c, signer)).includes(id) ? signer : undefined
})
$effect(() => {
  void wallet.current
  untrack(() => signed.refresh())
})
const own = $derived(remembered || (signed.value !== undefined && signed.value === wallet.current?.signer))
const opened = $derived(view?.missing !== undefined && openedLinks(id, view.activities).length > 0)
const tab = $derived.by(() => {
  if (!view) return 'Loan'
  if (!view.runs) return view.ending ?? 'Expired'
  if (view.liquidated) return Number(view.kept) > 0 ? 'Partly liquidated' : 'Liquidated'
  if (view.unpaid) return 'Not paid out'
  return view.paid ? `Paid out: ${coins(view.loan.amount, view.take)}` : title(view.stops)
})
</script>

<svelte:head><title>{tab} · Coffer</title></svelte:head>

{#snippet progress(view: LoanPage)}
  <section class="part" aria-label="Progress">
    {#if view.obstacle}
      <p class="says">{refusal(view.obstacle)} If the loan is not granted by {when(view.loan.until)}, your collateral is returned.</p>
    {:else}
      <Line stops={view.stops} />
    {/if}
  </section>
{/snippet}

<!-- It precedes every way to pay a loan that may be a stranger's. -->
{#snippet check({ c }: LoanPage)}
  {#if addresses && !own}
    <LoanAddresses {c} terms={addresses} unsigned={receipt !== undefined} warn />
  {:else if !own}
    <p class="says">The nodes have not confirmed this loan’s addresses yet. <b>Pay only if you opened it yourself.</b></p>
  {/if}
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
      {const next = $derived(nextStep(view))}
      {const manageable = $derived(view.runs && !view.waits && (!view.remainder || view.remainder.waits))}
      <p class="ref">Simple loan {short(id)}</p>
      <LoanHeadline {view} asked={transfer !== undefined || opened} />
      <div class="two form">
        <div>
          {#if view.missing}
            <LinkReminder account={id} activities={v.activities} />
          {/if}
          {#if next === 'wait'}
            <LoanHalt {view} />
          {:else if next === 'full'}
            <p class="says"><b>Do not send the collateral now.</b> Its pool cannot take it, and you owe nothing.</p>
            <a class="button main" href="#/">Choose other collateral</a>
          {:else if next === 'warnings'}
            {@render progress(view)}
            <Warnings c={v.c} account={id} shown={view.waits ? null : view.health} main />
          {:else if opened}
            <Warnings c={v.c} account={id} shown={null} main />
          {/if}
          {#if view.missing}
            {#if receipt && remembered}
              <SaveReceipt c={v.c} {receipt} />
            {/if}
            <Transfers c={v.c} account={id} activities={v.activities} />
            {@render check(view)}
            <LoanDeposit
              {view}
              confirmed={addresses !== undefined}
              asked={transfer !== undefined || opened}
              invite={next !== 'wait' && next !== 'full'}
            />
          {:else if view.remainder}
            <Remainder {view} waits={view.remainder.waits} />
          {:else if receipt && !view.runs}
            <UnsignedReturn {view} />
          {:else if view.ending}
            <LoanReturn {view} />
          {:else if view.loan.waits && !view.waits && view.loan.status !== 'confirming'}
            <p class="says">The collateral cannot be returned yet. {refusal(view.loan.waits)}</p>
          {/if}
          {#if manageable}
            <Manage c={v.c} account={v.account} activities={v.activities} pools={v.pools} main={next === 'manage'}>
              <Health shown={view.health} symbol={ticker(view.give)} today={view.give.price?.low ?? '0'} sold={view.sold} />
              {#if view.soldAbove}
                <p>The loan can also be liquidated if {ticker(view.take)} is above <b>{price(view.soldAbove)}</b>.</p>
              {/if}
              {@render check(view)}
            </Manage>
          {:else if next === 'track' || next === 'borrow'}
            <p class="does next">
              {#if view.back?.outflow}
                <a class={['button', { main: next === 'track' }]} href="#/payout/{view.back.outflow}">Track the return</a>
              {/if}
              <a class={['button', { main: next === 'borrow' }]} href="#/">Take a new loan</a>
            </p>
          {/if}
          {#if next === 'manage' && !view.paid && !view.unpaid}
            {@render progress(view)}
          {/if}
          <ThresholdCut after={v.account.health.afterCuts} pools={view.pools} />
          {#if next !== 'wait'}
            <LoanHalt {view} />
          {/if}
          {#if !view.missing}
            <Transfers c={v.c} account={id} activities={v.activities} />
          {/if}
          <LoanSales sales={summary?.sales ?? []} pools={v.pools} />
          <Leftovers account={v.account} activities={v.activities} pools={v.pools} />
        </div>
        <aside>
          {#if view.waits}
            <LoanTerms {view} unsigned={receipt?.terms} />
          {:else if view.runs}
            {const above = $derived(view.give.stable ? view.soldAbove : undefined)}
            <div class="part"><PriceChart c={v.c} pool={above ? view.take : view.give} liquidationPrice={above ?? view.sold?.price} /></div>
            {#if next !== 'warnings'}
              <Warnings c={v.c} account={id} shown={view.health} />
            {/if}
          {/if}
          {#if summary && !view.waits}
            <LoanBalances {summary} pools={v.pools} borrowed={view.take.id} />
          {/if}
        </aside>
        <div>
          {#if receipt && !(remembered && view.missing)}
            <SaveReceipt c={v.c} {receipt} />
          {/if}
          {#if !view.waits && (view.runs || !receipt)}
            <LoanTerms {view} />
          {/if}
          {#if receipt && (remembered || !(view.missing || manageable))}
            <section class="part">
              <h2>Addresses</h2>
              <LoanAddresses c={v.c} terms={receipt.terms} />
            </section>
          {/if}
          <p class="small help">
            <a href="#/account/{id}">Activity and settings</a>
            {#if view.loan.outflow}
              <a href="#/payout/{view.loan.outflow}">Payout {view.loan.outflow}</a>
            {/if}
          </p>
        </div>
      </div>
    {/if}
  {/snippet}
</Fresh>

<style>
.next {
  margin-top: var(--s3);
}
</style>
