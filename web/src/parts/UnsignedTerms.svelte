<script lang="ts">
// The fixed terms of an unsigned loan. Anybody can make such a loan and share its link, so they precede every deposit address.
import type { Coffer } from 'coffer-sdk'
import type { UnsignedAsk } from 'coffer-sdk/unsigned/loan.ts'
import { canSign, utxoOf } from 'coffer-sdk/utxo.ts'
import { bare } from '../lib/format.ts'
import { assetName } from '../lib/unsigned.ts'

/** `stage` selects the warnings. A loan that has ended asks for no coins, and so has none. */
const { c, terms, stage }: { c: Coffer; terms: UnsignedAsk; stage: 'unfunded' | 'active' | 'ended' } = $props()
</script>

<section class="part">
  <header>
    <h2>Where the coins go</h2>
    <small>Fixed for this loan</small>
  </header>
  <dl>
    <dt>Payout address, for the loan of {terms.amount} {assetName(c, terms.pool)}</dt>
    <dd><code>{bare(terms.to)}</code></dd>
    <dt>Return address, for the collateral of {terms.collateral} {assetName(c, terms.collateralPool)}</dt>
    <dd><code>{bare(terms.refundTo)}</code></dd>
    <dt>Overpayment address</dt>
    <dd>
      {#if !terms.overpaymentTo}
        None. An overpayment stays in the loan{canSign(terms.refundTo) ? ' unless the return address can sign' : ''}.
      {:else if terms.overpaymentTo === terms.to}
        The payout address
      {:else}
        <code>{bare(terms.overpaymentTo)}</code>
      {/if}
    </dd>
  </dl>
  {#if stage !== 'ended'}
    <div class="says">
      <p><b>Send coins only if you chose all of these addresses yourself.</b></p>
      {#if stage === 'unfunded'}
        <ul>
          <li>
            Do not use an exchange’s address as the return address. The exchange
            {canSign(terms.refundTo) ? 'would control the loan, and' : ''} may not credit the return.
          </li>
          {#if canSign(terms.refundTo)}
            <li>A wallet that cannot sign messages cannot claim insurance.</li>
          {:else}
            <li>{utxoOf(terms.refundTo)?.title} wallets cannot sign requests, so you cannot claim insurance for this loan.</li>
          {/if}
          <li>
            {terms.overpaymentTo ? 'Only the two assets of this loan come' : 'Only the collateral comes'} back automatically. Send no other
            asset.
          </li>
        </ul>
      {/if}
    </div>
  {/if}
</section>

<style>
dt {
  margin-top: var(--s2);
  color: var(--soft);
}
code {
  font-size: var(--t2);
  font-weight: 700;
}
ul {
  padding-left: var(--s3);
}
</style>
