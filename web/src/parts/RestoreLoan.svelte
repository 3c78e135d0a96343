<script lang="ts">
// The page of an unsigned loan that the ledger does not have.
import type { Coffer } from 'coffer-sdk'
import { restoreUnsignedLoan } from 'coffer-sdk/unsigned/loan.ts'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import { failure } from '../lib/words.ts'
import LoanAddresses from './LoanAddresses.svelte'
import SaveReceipt from './SaveReceipt.svelte'

const { c, receipt, onrestored }: { c: Coffer; receipt: Receipt; onrestored: () => Promise<void> } = $props()

let busy = $state(false)
let failed = $state('')

async function restore() {
  busy = true
  failed = ''
  try {
    await restoreUnsignedLoan(c, receipt)
    await onrestored()
  } catch (error) {
    failed = failure(error)
  }
  busy = false
}
</script>

<h1>This loan is <b>not in the ledger</b>.</h1>
<div class="two">
  <section class="part">
    <h2>Did you send coins to it?</h2>
    <p>
      Coffer removes loans that hold no coins. If your collateral arrived late or is still on its way, restore the loan to have it sent to
      the return address. To borrow, <a href="#/">open a new loan</a>.
    </p>
    {#if failed}
      <p class="says" role="alert">{failed}</p>
    {/if}
    <p class="does"><button type="button" class="main" disabled={busy} onclick={restore}>Restore loan</button></p>
    <LoanAddresses {c} terms={receipt.terms} />
  </section>
  <SaveReceipt {c} {receipt} />
</div>

<style>
.does {
  margin-block: var(--s3);
}
</style>
