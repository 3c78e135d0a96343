<script lang="ts">
// The page of an escrow loan, from funding to release.
import { account, activities, type Coffer, CofferError, pools } from 'coffer-sdk'
import { dueHeight, readEscrow } from 'coffer-sdk/escrow'
import { tick } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { coins, day, price, short, when } from '../lib/format.ts'
import { route } from '../lib/route.svelte.ts'
import Claimables from '../parts/Claimables.svelte'
import Fresh from '../parts/Fresh.svelte'
import Health from '../parts/Health.svelte'
import LoanActions from '../parts/LoanActions.svelte'
import Repay from '../parts/Repay.svelte'
import Transfers from '../parts/Transfers.svelte'
import Warnings from '../parts/Warnings.svelte'
import Funding from './Funding.svelte'
import Interest from './Interest.svelte'
import Liquidation from './Liquidation.svelte'
import { lacksProof } from './progress.ts'
import Release from './Release.svelte'
import Terms from './Terms.svelte'
import { blocksPerDay, duration, headline, viewOf } from './view.ts'

const id = route.id
async function snapshot(c: Coffer) {
  const [list, all, loan] = await Promise.all([activities(c, id), pools(c), readEscrow(c, id)])
  // The account is read last, so that its amount to repay allows for every transfer that the page lists.
  return { c, loan, pools: all, activities: [...(list.local ?? []), ...list.activities], account: await account(c, id) }
}
/** A node writes the message of its error, so only the code is shown on a page with an address. */
function withoutText(error: unknown): never {
  throw error instanceof CofferError ? new CofferError(error.code) : error
}
const data = live([`account:${id}`, 'markets'], c => snapshot(c).catch(withoutText))
const view = $derived(data.value && viewOf(data.value.loan, data.value.pools))
const [before, emphasized, after, explanation] = $derived(view ? headline(view) : ['Your ', 'escrow loan', '', ''])
/** If a node changes anything that the borrower confirms, the checks begin again. */
const terms = $derived(JSON.stringify([view?.loan.terms, view?.loan.signedCollateral]))
/** A node that contradicts the pinned keys must not leave its earlier figures on the page. */
const lied = $derived(/_MISMATCH$|^INVALID_ANSWER$/.test(Object(data.failed).code))
let action = $state('')
/** While the escrow's address can appear, the page leaves out the account's activities and claims, which hold a node's text. */
const funding = $derived(view?.waits || (view?.active && action === 'add'))

let form = $state<HTMLElement>()
async function open(name: string) {
  action = name
  await tick()
  form?.scrollIntoView()
}
</script>

<svelte:head><title>Escrow loan · Coffer</title></svelte:head>

{#if view}
  <p class="ref">Escrow loan {short(id)}</p>
{/if}
<h1>{before}<b>{emphasized}</b>{after}</h1>
{#if explanation}
  <p class="lead">{explanation}</p>
{/if}

<Fresh of={data} rows={5}>
  {#snippet children(v)}
    {#if lied || !view}
      <p class="risk" role="alert">
        A node has reported an escrow that this page cannot verify. Do not send anything, and try another node.
      </p>
    {:else}
      {const { loan, bitcoin, take, blocksLeft } = $derived(view)}
      {#if view.active}
        {#if blocksLeft <= 14 * blocksPerDay}
          <p class={blocksLeft <= 7 * blocksPerDay ? 'risk' : 'notice'} role="alert">
            {blocksLeft > 0
              ? `Repay within about ${duration(blocksLeft)}. After that, the loan can be liquidated even if it is healthy.`
              : 'The loan is due, so it can be liquidated even if it is healthy. Repay it now.'}
          </p>
        {/if}
      {/if}
      {const running = $derived(view.active || (view.waits && !loan.missing))}
      <div class="two">
        <div>
          {#if running && view.waits}
            <Warnings c={v.c} account={id} shown={null} escrow main />
          {/if}
          {#if loan.incoming && !(view.waits && !loan.missing)}
            <p class="says" role="status">
              A transfer of {coins(loan.incoming, bitcoin)} to the escrow is not final yet. Do not send it again.
            </p>
          {/if}
          {#if !funding}
            <Transfers c={v.c} account={id} activities={v.activities} />
          {/if}
          {#if view.waits && (loan.missing || loan.waits === 'MAX_LTV' || loan.waits === 'HEALTH_FACTOR')}
            <section class="part">
              <header>
                <h2>Fund the escrow</h2>
                <small>Your transfer must be final by {when(loan.until)}</small>
              </header>
              {#key terms}
                <Funding c={v.c} {loan} />
              {/key}
            </section>
          {:else if view.active}
            <section class="part">
              <Health shown={view.health} symbol="BTC" today={bitcoin.price?.low ?? '0'} sold={view.sold} />
              <LoanActions
                account={v.account}
                activities={v.activities}
                pools={v.pools}
                debt={take}
                collateral={bitcoin}
                open={action}
                onopen={open}
              />
              <div bind:this={form}>
                {#if action === 'add' && lacksProof(v.c, loan)}
                  <p class="says">
                    After a key rotation, this browser cannot verify the escrow’s address. Use the browser in which you funded the loan, or
                    the address in your saved recovery kit.
                  </p>
                {:else if action === 'add'}
                  <p class="says">Added bitcoin protects the loan only once it is final. You get it back only when the loan ends.</p>
                  {#key terms}
                    <Funding c={v.c} {loan} topUp />
                  {/key}
                {:else if action}
                  <Repay c={v.c} account={v.account} activities={v.activities} pools={v.pools} pool={take} />
                {/if}
              </div>
            </section>
          {:else if Number(loan.releasable) > 0}
            <Release c={v.c} {loan} />
          {/if}
          {#if loan.collection}
            <Liquidation {view} collection={loan.collection} chain={v.c.assets.btc?.caip2 ?? ''} />
          {/if}
          {#if !funding}
            <Claimables c={v.c} pools={v.pools} holdings={[v]} />
          {/if}
          <p class="small more">
            <a href="#/account/{id}">Activity and settings</a>
            {#if loan.outflow}
              · <a href="#/payout/{loan.outflow}">Track the payout</a>
            {/if}
          </p>
        </div>
        <aside>
          {#if view.active}
            <Warnings c={v.c} account={id} shown={view.health} escrow />
          {/if}
          {#if view.active || view.waits}
            <section class="part">
              <dl class="rows">
                {#if running}
                  <dt>Due</dt>
                  <dd>
                    around {day(net.now + blocksLeft * 600_000)}{#if view.active}
                      <small>at Bitcoin block {dueHeight(loan.terms)}</small>
                    {/if}
                  </dd>
                  <dt>In escrow</dt>
                  <dd>{coins(loan.balance, bitcoin)}<small>{coins(loan.collateral, bitcoin)} counts as collateral</small></dd>
                {/if}
                <Interest pool={take} fixedRateBps={loan.fixedRateBps} total={loan.totalDue} />
                {#if view.waits && view.sold}
                  <dt>Liquidation price</dt>
                  <dd>{price(view.sold.price, 'up')}</dd>
                {/if}
              </dl>
            </section>
          {/if}
          <Terms c={v.c} {view} />
        </aside>
      </div>
    {/if}
  {/snippet}
</Fresh>

<style>
.more {
  margin-block: var(--s3);
}
.risk {
  margin-top: var(--s3);
}
</style>
