<script lang="ts">
// What a borrower must know before they fund an unsigned loan.
import type { UnsignedAsk } from 'coffer-sdk/unsigned/loan.ts'
import { canSign, utxoOf } from 'coffer-sdk/utxo.ts'

const { terms }: { terms: UnsignedAsk } = $props()
const signs = $derived(canSign(terms.refundTo))
</script>

<ul class="small">
  <li>
    Do not use an exchange’s address as the return address. It {signs ? 'would control the loan, and ' : ''}may not credit the return.
  </li>
  {#if signs}
    <li>A wallet that cannot sign cannot claim insurance, if there is any.</li>
  {:else}
    <li>{utxoOf(terms.refundTo)?.title} wallets cannot sign requests, so you cannot claim insurance.</li>
  {/if}
  <li>{terms.overpaymentTo ? 'Only the two assets of this loan come' : 'Only the collateral comes'} back automatically.</li>
</ul>

<style>
ul {
  margin-top: var(--s2);
  padding-left: var(--s3);
}
</style>
