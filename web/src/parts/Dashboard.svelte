<script lang="ts">
// Everything that one wallet or one account has, with what needs attention first.
import { untrack } from 'svelte'
import { live } from '../lib/cluster.svelte.ts'
import { bare, short, usd, when } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { isWallet, readPortfolio } from '../lib/mine.svelte.ts'
import { totals } from '../lib/portfolio.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import AccountDetails from './AccountDetails.svelte'
import Claimables from './Claimables.svelte'
import Fresh from './Fresh.svelte'
import LoanHistory from './LoanHistory.svelte'
import Loans from './Loans.svelte'
import LowHealth from './LowHealth.svelte'
import PendingTransfers from './PendingTransfers.svelte'
import ThresholdCut from './ThresholdCut.svelte'

/** `subject` is a wallet in CAIP-10 form or an account ID. It must not change. */
const props: { subject: string } = $props()
const subject = untrack(() => props.subject)
const ofWallet = isWallet(subject)
const data = live(ofWallet ? ['markets'] : [`account:${subject}`, 'markets'], c => readPortfolio(c, subject))

const holdings = $derived(data.value?.holdings ?? [])
const first = $derived(holdings[0]?.account)
const sum = $derived(totals(holdings, data.value?.pools ?? []))
const signer = $derived(wallet.current?.signer ?? '')
/** Anybody can name a wallet as the return address of an unsigned loan, so that does not make the loan its own. */
const own = $derived(ofWallet ? subject === signer : !first?.loan?.receipt && first?.controllers.includes(signer))
const who = $derived(own ? 'You have' : ofWallet ? 'This wallet has' : 'This account has')
/** On a wallet's dashboard, a simple loan is one line that leads to its own page. */
const detailed = $derived(holdings.filter(h => !(ofWallet && (h.account.loan || h.account.escrow))))
</script>

{#if ofWallet}
  <p class="ref anywhere">Wallet {bare(subject)}</p>
{:else if first}
  <p class="ref anywhere">Account {first.id} · opened {when(first.opened)}</p>
{/if}
{#if first}
  <h1>{who} <b>{usd(sum.supplied)}</b> supplied and <b>{sum.indebted ? `${usd(sum.owed, 'up')} of` : 'no'} debt</b>.</h1>
{:else if !data.value}
  <h1>Account</h1>
{:else if ofWallet}
  <h1>{who} <b>no loans or supply</b> yet.</h1>
{:else}
  <h1>There is <b>no account</b> with this ID.</h1>
{/if}

<Fresh of={data} rows={5}>
  {#snippet children({ c, pools })}
    {#if !first}
      <section class="part">
        <p>
          {ofWallet
            ? 'You can borrow right away, because each simple loan gets its own account. To supply assets, open an account on the Earn page.'
            : 'Check the ID. The account of a simple loan is removed some time after the loan ends. If you have a receipt, open its link.'}
        </p>
        <p class="does"><a class="button main" href="#/">Borrow</a><a class="button" href="#/earn">Earn</a></p>
      </section>
    {:else}
      {#each detailed as { account } (account.id)}
        <LowHealth shown={healthOf(account.health, pools)} delay={account.health.liquidationDelay} />
      {/each}
      {#each holdings as { account } (account.id)}
        <ThresholdCut
          after={account.health.afterCuts}
          {pools}
          label={holdings.length > 1 ? `${account.loan ? 'Loan' : 'Account'} ${short(account.id)}: ` : ''}
        />
      {/each}
      <div class="facts">
        <p class="part">Net value<b>{sum.negative ? '−' : ''}{usd(sum.net)}</b></p>
        <p class="part">Supplied<b>{usd(sum.supplied)}</b><small>including collateral</small></p>
        <p class="part">Borrowed<b>{usd(sum.owed, 'up')}</b></p>
        <p class="part">
          {holdings.length > 1 ? 'Lowest health factor' : 'Health factor'}<b>{sum.health ?? (sum.indebted ? 'Unknown' : 'No debt')}</b>
        </p>
      </div>
      {#if sum.uncertain}
        <p class="says">An oracle price is unavailable, so these totals may be incomplete.</p>
      {/if}
      <Claimables {c} {pools} {holdings} />
      <PendingTransfers {c} {pools} {holdings} />
      <Loans {pools} {holdings} />
      {#each detailed as holding (holding.account.id)}
        <AccountDetails {c} {pools} {holding} />
      {/each}
      {#if ofWallet}
        <LoanHistory {c} {holdings} />
      {/if}
    {/if}
  {/snippet}
</Fresh>

<style>
.facts b {
  font-size: clamp(1.125rem, 5.5vw, var(--t4));
  overflow-wrap: anywhere;
}
</style>
