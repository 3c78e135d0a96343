<script lang="ts">
// The unsigned loan whose receipt is in the URL.
import { parseReceipt } from 'coffer-sdk/unsigned/receipt.ts'
import { live } from '../lib/cluster.svelte.ts'
import { findLoan } from '../lib/find-loan.ts'
import Fresh from '../parts/Fresh.svelte'
import RestoreLoan from '../parts/RestoreLoan.svelte'
import Loan from './Loan.svelte'

const { hash } = location
const data = live([], async c => {
  const receipt = parseReceipt(c, hash)
  return { c, receipt, exists: (await findLoan(c, receipt)) !== undefined }
})
</script>

<svelte:head><title>Loan · Coffer</title></svelte:head>

{#if data.value?.exists}
  <Loan receipt={data.value.receipt} />
{:else}
  {#if !data.value}
    <h1>Loan <b>receipt</b></h1>
  {/if}
  <Fresh of={data} rows={5}>
    {#snippet children({ c, receipt })}
      <RestoreLoan {c} {receipt} onrestored={() => data.refresh()} />
    {/snippet}
  </Fresh>
{/if}
