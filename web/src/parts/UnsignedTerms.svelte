<script lang="ts">
// The fixed terms of an unsigned loan. Anybody can make such a loan and share its link, so they precede every way to pay it,
// unless this browser remembers the loan as the user's own.
import type { Coffer } from 'coffer-sdk'
import type { UnsignedAsk } from 'coffer-sdk/unsigned/loan.ts'
import { canSign } from 'coffer-sdk/utxo.ts'
import { bare } from '../lib/format.ts'
import { assetName } from '../lib/unsigned.ts'

/** `warn` asks the reader to check the addresses. */
const { c, terms, warn = false }: { c: Coffer; terms: UnsignedAsk; warn?: boolean } = $props()
</script>

<div class={{ says: warn }}>
  {#if warn}
    <p><b>Pay only if you chose these addresses.</b></p>
  {/if}
  <dl>
    <dt>Payout {terms.overpaymentTo === terms.to ? 'and overpayment ' : ''}address, for {terms.amount} {assetName(c, terms.pool)}</dt>
    <dd><code>{bare(terms.to)}</code></dd>
    <dt>Return address, for {terms.collateral} {assetName(c, terms.collateralPool)}</dt>
    <dd><code>{bare(terms.refundTo)}</code></dd>
    {#if !terms.overpaymentTo}
      <dt>Overpayment address</dt>
      <dd>None. An overpayment stays in the loan{canSign(terms.refundTo) ? ' unless the return address can sign' : ''}.</dd>
    {:else if terms.overpaymentTo !== terms.to}
      <dt>Overpayment address</dt>
      <dd><code>{bare(terms.overpaymentTo)}</code></dd>
    {/if}
  </dl>
</div>

<style>
dt {
  margin-top: var(--s1);
  font-size: var(--t1);
  color: var(--soft);
}
code {
  font-size: var(--t1);
  font-weight: 700;
}
</style>
