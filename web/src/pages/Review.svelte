<script lang="ts">
// The review of an unsigned loan, and the button that opens it.
import { openUnsignedLoan } from 'coffer-sdk/unsigned/loan.ts'
import { verifyReceipt } from 'coffer-sdk/unsigned/receipt.ts'
import { net } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { type LoanRisk, needsConsent, riskOf } from '../lib/loan-risk.ts'
import { livePayee } from '../lib/payee.svelte.ts'
import { liveQuote } from '../lib/quote.svelte.ts'
import { setRemembered } from '../lib/receipts.svelte.ts'
import type { LoanAsk } from '../lib/try.ts'
import { assetName, receiptPage } from '../lib/unsigned.ts'
import { failure, fromNode } from '../lib/words.ts'
import Address from '../parts/Address.svelte'
import LoanAddresses from '../parts/LoanAddresses.svelte'
import Outcome from '../parts/Outcome.svelte'
import RiskConsent from '../parts/RiskConsent.svelte'
import UnsignedLimits from '../parts/UnsignedLimits.svelte'

const { review } = draft('borrow', { review: '' })
const entered = review ? (JSON.parse(review) as LoanAsk) : undefined
if (!entered) location.replace('#/')

const c = $derived(net.client)
/** The payee of an invoice is not the borrower, who must therefore name another address for an overpayment. */
let overpaymentText = $state('')
const overpayee = livePayee(() => ({ text: overpaymentText, asset: entered && c?.assets[entered.pool], whole: true }))
const ask = $derived(entered && { ...entered, ...(overpayee.address && { overpaymentTo: overpayee.address }) })
const quote = liveQuote(() => ask)
const preview = $derived(quote.value?.prepared.preview)
const receipt = $derived(c && quote.value && verifyReceipt(c, quote.value.prepared.text))
const highFee = $derived(quote.value?.costly ? receipt?.terms.maxFee : undefined)
let acceptedFee = $state('')
const risk = $derived(riskOf(quote.value))
let acceptedRisk = $state.raw<LoanRisk>()
let consents = $state(false)
let busy = $state(false)
let failed = $state('')
const problem = $derived(quote.failed ? failure(quote.failed) : quote.rejection)

/** Why the loan cannot be opened now. */
const why = $derived.by(() => {
  if (problem) return 'The loan is checked again every few seconds.'
  if (overpayee.problem) return 'Correct the overpayment address to continue.'
  if (!receipt) return 'Checking the loan with a node…'
  if (needsConsent(risk, acceptedRisk)) return 'Accept the risk to continue.'
  if (highFee && acceptedFee !== highFee) return 'Accept the network fee to continue.'
  return preview?.payeeDoubt && !consents ? 'Confirm that you control the address to continue.' : ''
})

async function open() {
  if (!c || !receipt) return
  const opened = receipt // The quote may be renewed meanwhile, with another salt.
  busy = true
  failed = ''
  try {
    await openUnsignedLoan(c, opened, { allowDoubtfulPayee: consents })
    setRemembered(opened, true) // The loan's page says whether this has worked.
    discard('borrow')
    discard('borrow addresses')
    location.replace(receiptPage(opened))
  } catch (error) {
    failed = failure(error)
    busy = false
  }
}
</script>

<svelte:head><title>Review · Coffer</title></svelte:head>

<h1>Review your <b>loan</b>.</h1>
{#if c && ask}
  <div class="two review">
    <section class="part">
      <LoanAddresses {c} terms={receipt?.terms ?? ask} />
      <UnsignedLimits terms={receipt?.terms ?? ask} />
    </section>
    <aside class="part">
      {#if ask.feeOnTop}
        <Address
          label="Your address for an overpayment"
          bind:value={overpaymentText}
          payee={overpayee}
          note="This loan pays an invoice. Without your own address, whatever you repay beyond the debt is not returned automatically."
        />
      {/if}
      {#if problem || failed}
        <p class="says" role="alert">{problem || failed}</p>
      {/if}
      {#if quote.value && !problem}
        <Outcome quote={quote.value} />
        {#if risk}
          <RiskConsent {risk} bind:accepted={acceptedRisk} />
        {/if}
        {#if preview?.payeeNotice}
          <p class="small">{fromNode(preview.payeeNotice)}</p>
        {/if}
        {#if preview?.payeeDoubt}
          <p class="risk anywhere" role="alert">{fromNode(preview.payeeDoubt)}</p>
          <label class="option"
            ><input type="checkbox" bind:checked={consents}> I control this address, and accept the loss if I am wrong</label
          >
        {/if}
        {#if highFee}
          <label class="option">
            <input type="checkbox" bind:checked={() => acceptedFee === highFee, on => (acceptedFee = on ? highFee : '')}>
            I accept a network fee of up to {highFee} {assetName(c, ask.pool)}, which is more than 5% of the amount
          </label>
        {/if}
      {/if}
      <div class="act">
        <button type="button" class="main large" disabled={busy || why !== ''} aria-describedby="why" onclick={open}>
          {busy ? 'Opening' : 'Open loan'}
        </button>
        <p id="why" class="under small">{why || 'You owe nothing until you send the collateral.'}</p>
      </div>
      <p class="small"><a href="#/">Back</a></p>
    </aside>
  </div>
{/if}
