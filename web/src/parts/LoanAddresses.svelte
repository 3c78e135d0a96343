<script lang="ts">
// The addresses that a simple loan pays. Anybody can open a loan and share its link, so they precede every way to pay one that is not
// known to be the user's own.
import type { Coffer } from 'coffer-sdk'
import { canSign } from 'coffer-sdk/utxo.ts'
import { bare } from '../lib/format.ts'
import { assetName } from '../lib/unsigned.ts'

interface Props {
  c: Coffer
  terms: Record<'amount' | 'pool' | 'to' | 'collateral' | 'collateralPool' | 'refundTo', string> & { overpaymentTo?: string | undefined }
  unsigned?: boolean
  /** Asks the reader to check the addresses. */
  warn?: boolean
}
const { c, terms, unsigned = true, warn = false }: Props = $props()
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
    {#if !terms.overpaymentTo && unsigned}
      <dt>Overpayment address</dt>
      <dd>None. An overpayment stays in the loan{canSign(terms.refundTo) ? ' unless the return address can sign' : ''}.</dd>
    {:else if terms.overpaymentTo && terms.overpaymentTo !== terms.to}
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
