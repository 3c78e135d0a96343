<script lang="ts">
// Everything that one wallet or one account has, with what needs attention first.
import { untrack } from 'svelte'
import { live } from '../lib/cluster.svelte.ts'
import { nextForCustodian } from '../lib/custodians.ts'
import { bare, short, usd, when } from '../lib/format.ts'
import { healthOf, inDanger } from '../lib/health.ts'
import { isWallet, readPortfolio } from '../lib/mine.svelte.ts'
import { hasDebt, isLoan, summary, totals } from '../lib/portfolio.ts'
import { assetName, receiptPage, rememberedLoans } from '../lib/unsigned.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { count } from '../lib/words.ts'
import AccountDetails from './AccountDetails.svelte'
import Claimables from './Claimables.svelte'
import Fresh from './Fresh.svelte'
import Health from './Health.svelte'
import LoanHistory from './LoanHistory.svelte'
import Loans from './Loans.svelte'
import Manage from './Manage.svelte'
import PendingTransfers from './PendingTransfers.svelte'
import ThresholdCut from './ThresholdCut.svelte'

/** `subject` is a wallet in CAIP-10 form, an account ID, or empty. Neither prop may change. */
const props: { subject: string; withRemembered: boolean } = $props()
const { subject, withRemembered } = untrack(() => ({ ...props }))
const single = subject !== '' && !isWallet(subject)
const data = live(single ? [`account:${subject}`, 'markets'] : ['markets'], c =>
  readPortfolio(c, subject, withRemembered ? rememberedLoans(c) : []),
)

const holdings = $derived(data.value?.holdings ?? [])
const first = $derived(holdings[0]?.account)
const signer = $derived(wallet.current?.signer ?? '')
/** One node could name any wallet as an account's controller, so an account that a link names is never called the user's own. */
const own = $derived(!single && subject === signer)
const who = $derived(own ? 'You have' : single ? 'This account has' : 'This wallet has')
/** On a wallet's dashboard, a loan is one line that leads to its own page. */
const detailed = $derived(holdings.filter(h => single || !isLoan(h.account)))
const open = $derived(single ? [] : holdings.filter(h => summary(h.account)?.closed === false))
const loans = $derived(open.length > 0 ? count(open.length, 'loan') : '')
/** A loan in danger comes before the debt that the supply secures. */
const loansFirst = $derived(open.some(h => inDanger(healthOf(h.account.health, data.value?.pools ?? []))))
</script>

{#if single && first}
  <p class="ref anywhere">Account {first.id} · opened {when(first.opened)}</p>
{:else if !single && !own}
  <p class="ref anywhere">Wallet {bare(subject)}</p>
{/if}
<h1>
  {#if !data.value}
    Account
  {:else if detailed[0] && detailed.length === 1}
    {const { account } = $derived(detailed[0])}
    {const { supplied, owed } = $derived(totals(account, data.value.pools))}
    {who} {loans && `${loans}, and separately`}
    <b>{usd(supplied)}</b> supplied{#if hasDebt(account)}
      , which secures <b>{usd(owed, 'up')}</b> of debt
    {/if}.
  {:else if detailed.length > 0}
    {who} {loans && `${loans}, and separately`} <b>{detailed.length} accounts</b>.
  {:else if loans}
    {who} <b>{loans}</b>.
  {:else if single}
    There is <b>no account</b> with this ID.
  {:else if subject}
    {who} <b>no {first ? 'open ' : ''}loans or supply</b>.
  {:else}
    This browser has <b>no open loans</b>.
  {/if}
</h1>

<Fresh of={data} rows={5}>
  {#snippet children({ c, pools, pruned })}
    {#if holdings.some(h => h.account.health.unknown)}
      <p class="says">An oracle price is unavailable, so values may be incomplete.</p>
    {/if}
    {#if loansFirst}
      <Loans {pools} {holdings} separate={detailed.length > 0} />
    {/if}
    <!-- A simple or escrow loan is managed on its own page, which shows whose it is. -->
    {#each detailed.filter(h => !isLoan(h.account)) as { account, activities } (account.id)}
      <div class="two">
        <div>
          <Manage {c} {account} {activities} {pools} main={!loansFirst}>
            <h2>Loan against {own ? 'your' : 'this'} supply</h2>
            {#if !own}
              <p class="says"><b>Pay only if you know that this account is yours.</b></p>
            {/if}
            {#if account.placement}
              <p class="says">{nextForCustodian(account.placement)}</p>
            {/if}
            <Health shown={healthOf(account.health, pools)} />
          </Manage>
        </div>
      </div>
    {/each}
    {#if !loansFirst}
      <Loans {pools} {holdings} separate={detailed.length > 0 && !single} />
    {/if}
    {#each holdings as { account } (account.id)}
      <ThresholdCut
        after={account.health.afterCuts}
        {pools}
        label={holdings.length > 1 ? `${account.loan ? 'Loan' : 'Account'} ${short(account.id)}: ` : ''}
      />
    {/each}
    <Claimables {c} {pools} {holdings} />
    <PendingTransfers {c} {pools} {holdings} />
    {#each detailed as holding (holding.account.id)}
      <AccountDetails {c} {pools} {holding} />
    {/each}
    {#if detailed.length === 0 && (!loans || !subject)}
      <section class="part">
        <p>
          {single
            ? 'Check the ID. A loan is removed some time after it ends. If you have its receipt, open that.'
            : 'To find an unsigned loan from another browser, search for its receipt or for the transaction ID of its collateral.'}
        </p>
        <p class="does">
          {#if subject}
            <a class="button main" href="#/">Borrow</a><a class="button" href="#/earn">Earn</a>
          {:else}
            <button type="button" class={{ main: !loans }} onclick={() => (wallet.asking = true)}>Connect wallet</button>
          {/if}
        </p>
      </section>
    {/if}
    {#if !single}
      <LoanHistory {c} {holdings} />
    {/if}
    {#if pruned.length > 0}
      <section class="part">
        <h2>Receipts of loans that Coffer has removed</h2>
        {#each pruned as receipt (receipt.account)}
          <p class="item">
            <a href={receiptPage(receipt)}>Loan {short(receipt.account)}</a>: {receipt.terms.amount} {assetName(c, receipt.terms.pool)}
          </p>
        {/each}
      </section>
    {/if}
  {/snippet}
</Fresh>
