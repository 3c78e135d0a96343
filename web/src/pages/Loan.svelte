<script lang="ts">
import { account, activities, pools as readPools } from 'coffer-sdk'
import { unsignedLoan } from 'coffer-sdk/unsigned/loan.ts'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import { untrack } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { agreedTerms, hasTerms, type LoanTerms as Terms } from '../lib/confirm.ts'
import { bare, clock, coins, short, ticker, when } from '../lib/format.ts'
import { deposits, title } from '../lib/journey.ts'
import { loanPage } from '../lib/loan.ts'
import { type Payout, readPayout } from '../lib/payout.ts'
import { route } from '../lib/route.svelte.ts'
import { unseenCollateral } from '../lib/transfers.svelte.ts'
import { verifiedPage } from '../lib/unsigned.ts'
import { usualWait } from '../lib/wait.ts'
import { chainName, refusal } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import Leftovers from '../parts/Leftovers.svelte'
import Line from '../parts/Line.svelte'
import LoanHeadline from '../parts/LoanHeadline.svelte'
import LoanReturn from '../parts/LoanReturn.svelte'
import LoanTerms from '../parts/LoanTerms.svelte'
import LowHealth from '../parts/LowHealth.svelte'
import Manage from '../parts/Manage.svelte'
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
const view = $derived(data.value && loanPage(data.value, unseen, terms.value))
const addresses = $derived(receipt?.terms ?? view?.addresses)
</script>

<svelte:head
  ><title>
    {view
      ? view.unpaid
        ? 'Not paid out'
        : view.repaid
          ? 'Repaid'
          : !view.runs
            ? 'Expired'
            : view.paid
              ? `Paid: ${coins(view.loan.amount, view.take)}`
              : title(view.stops)
      : 'Loan'}
    · Coffer
  </title></svelte:head
>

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
      <p class="ref">Loan {short(id)} · updated at {clock(data.at)} from {net.node}</p>
      <LoanHeadline {view} asked={transfer !== undefined} />

      <LowHealth account={id} shown={view.waits ? null : view.health} delay={v.account.health.liquidationDelay} />
      <ThresholdCut after={v.account.health.afterCuts} pools={view.pools} />

      {#if view.runs && !view.paid}
        <section class="part">
          <header>
            <h2>Progress</h2>
            <small>{view.waits && !view.missing ? `Terms valid until ${when(view.loan.until)}` : ''}</small>
          </header>
          <Line stops={view.stops} flat />
        </section>
      {/if}

      <div class="two">
        <div>
          {#if receipt}
            <UnsignedTerms c={v.c} terms={receipt.terms} stage={view.waits ? 'unfunded' : view.runs ? 'active' : 'ended'} />
            {#if view.waits}
              <SaveReceipt c={v.c} {receipt} />
            {/if}
          {/if}
          <Transfers c={v.c} account={id} activities={v.activities} />
          {#if view.missing}
            <section class="part">
              <header>
                <h2>{transfer ? 'Your transfer' : view.sent ? 'Send the remaining collateral' : 'Send your collateral'}</h2>
                <small>Deadline: {when(view.loan.until)}</small>
              </header>
              {#if addresses}
                {const quote = $derived(view.loan.deposit)}
                {const note = $derived(
                  quote ? `The full amount includes fees until ${when(quote.validUntil)}. Any excess adds to your collateral.` : '',
                )}
                <Slip c={v.c} account={id} pool={view.give.id} purpose="supply" amount={view.missing} {quote} {note} />
                <p class="small">If the loan is not granted, your collateral is returned to {short(bare(addresses.refundTo))}.</p>
              {:else}
                <p class="says" role="status">The deposit address appears once two nodes confirm the terms of this loan.</p>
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
          {#if view.repaid && !receipt}
            <LoanReturn {view} />
          {:else if view.loan.phase === 'GRANTED'}
            <Manage c={v.c} account={v.account} activities={v.activities} pools={v.pools} />
          {/if}
          <Leftovers account={v.account} activities={v.activities} pools={v.pools} />
          {#if view.runs || !receipt}
            <LoanTerms {view} />
          {/if}
          {#if receipt && !view.waits}
            <SaveReceipt c={v.c} {receipt} />
          {/if}
          <p class="small"><a href="#/account/{id}">All activity and account settings</a></p>
        </div>
        <aside>
          {#if view.runs}
            <section class="part">
              <Health shown={view.health} symbol={ticker(view.give)} today={view.give.price?.low ?? '0'} sold={view.sold} />
              {#if view.waits}
                <p class="small">These figures are estimates until the loan is granted.</p>
              {/if}
            </section>
            <Warnings c={v.c} account={id} shown={view.waits ? null : view.health} />
          {/if}
          {#if view.payout?.paid}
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
                {usualWait(view.give.chain, deposits(view)[0]?.requiredConfirmations ?? (view.give.chain === 'btc' ? 6 : 0))}. The members
                then sign the payout within seconds and send your {ticker(view.take)} on {chainName(view.take.chain)}. You can close this
                page and return to its URL later.
              </p>
            </section>
          {/if}
        </aside>
      </div>
    {/if}
  {/snippet}
</Fresh>
