<script lang="ts">
// How the collateral of a closed simple loan gets back to its owner.
import { bare, coins, short, ticker, when } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { sign, walletOf } from '../lib/wallet.svelte.ts'
import { onNetwork, refusal } from '../lib/words.ts'
import ConnectOwner from './ConnectOwner.svelte'

const { view }: { view: LoanPage } = $props()

const signer = $derived(view.account.controllers.find(walletOf))
const to = $derived(view.addresses?.refundTo)

function getBack() {
  const { account, give } = view
  if (!signer || !to) return
  sign({
    ask: { action: 'Withdraw', signer, account: account.id, pool: give.id, amount: 'max', to },
    says: `withdraw your ${ticker(give)}${onNetwork(give)} to ${short(bare(to))}`,
    next: (_, outflow) => (outflow ? `#/payout/${outflow}` : `#/loan/${account.id}`),
  })
}
</script>

{#snippet address()}
  {#if to}
    <code>{bare(to)}</code>
  {:else}
    your return address
  {/if}
{/snippet}

<section class="part">
  <header>
    <h2>Collateral return</h2>
    <small>{view.auto ? 'No signature needed' : 'Needs your signature'}</small>
  </header>
  {#if view.auto?.retryAt}
    <p class="says">The last payout failed or was canceled. Next attempt: {when(view.auto.retryAt)}.</p>
    <p>You can also withdraw to another address on <a href="#/account/{view.account.id}">the account page</a>.</p>
  {:else if view.auto?.state === 'CONFIRMING'}
    <p>Your collateral will be sent to {@render address()} once your deposit is final.</p>
  {:else if view.auto?.waits}
    <p class="says">{refusal(view.auto.waits)} Coffer retries automatically.</p>
  {:else if view.returning}
    <p>Your collateral will be sent to {@render address()} shortly.</p>
  {:else if view.back?.outflow}
    <p>Payout of {coins(view.back.amount, view.give)}.</p>
  {:else if view.auto || Number(view.kept) === 0}
    <p>You owe nothing, and no collateral is left to return.</p>
  {:else if !to}
    <p class="says" role="status">
      You can withdraw here once two nodes confirm your return address. You can also enter an address on
      <a href="#/account/{view.account.id}">the account page</a>.
    </p>
  {:else if signer}
    {#if view.loan.autoReturn}
      <p class="says">The automatic return failed or was canceled, and Coffer will not retry it.</p>
    {/if}
    <p>Withdraw all of your collateral to <code>{bare(to)}</code>.</p>
    <p class="small">A network fee of about {coins(view.give.payoutFee.fee, view.give, 'up')} is deducted.</p>
    <p class="does"><button type="button" class="main large" onclick={getBack}>Withdraw {ticker(view.give)}</button></p>
  {:else}
    <ConnectOwner controllers={view.account.controllers} />
  {/if}
</section>
