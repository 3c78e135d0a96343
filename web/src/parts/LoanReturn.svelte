<script lang="ts">
// How the collateral of a repaid simple loan gets back to its owner.
import { confirmReturnAddress } from '../lib/confirm.ts'
import { bare, coins, short, ticker } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { sign, walletOf } from '../lib/wallet.svelte.ts'
import { failure, refusal } from '../lib/words.ts'
import ConnectOwner from './ConnectOwner.svelte'

const { view }: { view: LoanPage } = $props()

const signer = $derived(view.account.controllers.find(walletOf))

let checking = $state(false)
let failed = $state('')

async function getBack() {
  const { c, account, give, loan } = view
  const page = location.hash
  checking = true
  failed = await confirmReturnAddress(c, account.id, loan.refundTo).then(() => '', failure)
  checking = false
  if (failed || !signer || location.hash !== page) return
  sign({
    ask: { action: 'Withdraw', signer, account: account.id, pool: give.id, amount: 'max', to: loan.refundTo },
    says: `withdraw your ${ticker(give)} to ${short(bare(loan.refundTo))}`,
    next: (_, outflow) => (outflow ? `#/payout/${outflow}` : `#/loan/${account.id}`),
  })
}
</script>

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
    <p>Payout of {coins(view.back.amount, view.give)}.</p>
    <p class="does"><a class="button" href="#/payout/{view.back.outflow}">Track payout</a></p>
  {:else if view.auto || Number(view.kept) === 0}
    <p>Your debt is fully repaid.</p>
  {:else if signer}
    {#if view.loan.autoReturn}
      <p class="says">The automatic return failed or was canceled, and Coffer will not retry it.</p>
    {/if}
    <p>Your debt is fully repaid. Sign one request to withdraw all of your collateral to <code>{bare(view.loan.refundTo)}</code>.</p>
    <p class="small">A network fee of about {coins(view.give.payoutFee.fee, view.give, 'up')} is deducted.</p>
    {#if failed}
      <p class="says" role="alert">{failed}</p>
    {/if}
    <div class="act">
      <button type="button" class="main large" aria-busy={checking || undefined} onclick={getBack}>Withdraw {ticker(view.give)}</button>
    </div>
  {:else}
    <ConnectOwner controllers={view.account.controllers} />
  {/if}
</section>
