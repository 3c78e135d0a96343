<script lang="ts">
// The terms that the escrow's address commits to, and the recovery kit if its terms are verified.
import type { Coffer } from 'coffer-sdk'
import { dueHeight } from 'coffer-sdk/escrow'
import { untrack } from 'svelte'
import { bare, bps, coins, short } from '../lib/format.ts'
import { onNetwork } from '../lib/words.ts'
import { download } from './download.ts'
import { kitFor, lacksProof, progressOf } from './progress.ts'
import { duration, type View } from './view.ts'

const { c, view }: { c: Coffer; view: View } = $props()
const { loan, take, bitcoin } = $derived(view)
const { terms } = $derived(loan)
const kit = $derived(kitFor(loan))
const signedTo = $derived(progressOf(loan.account).to)
// Without the signed request, the borrower must review the terms.
let open = $state(untrack(() => !progressOf(loan.account).signed))
</script>

<section class="part">
  <details bind:open>
    <summary><b>Terms and recovery kit</b></summary>
    <dl class="rows">
      <dt>Loan</dt>
      <dd>
        {coins(view.amount, take)}{onNetwork(take)}<small>to <code>{signedTo ? bare(signedTo) : short(bare(loan.to))}</code></small>
      </dd>
      <dt>Signed collateral</dt>
      <dd>{coins(loan.signedCollateral, bitcoin)}</dd>
      <dt>Duration</dt>
      <dd>About {duration(dueHeight(terms) - terms.openedHeight)}</dd>
      <dt>Liquidation threshold</dt>
      <dd>{bps(terms.thresholdBps)}</dd>
      <dt>Liquidation costs</dt>
      <dd>{bps(terms.bonusBps - 10_000)} of the debt<small>and a network fee at {terms.feeRate / 1000} sat/vB</small></dd>
      <dt>Ceiling</dt>
      <dd>The loan plus {bps(terms.rateLimitBps)} a year<small>no liquidation collects more debt</small></dd>
      <dt>Refund address</dt>
      <dd><code>{bare(terms.refundTo)}</code><small>for the surplus of a liquidation</small></dd>
      <dt>Guardians</dt>
      <dd>{terms.quorum} of {terms.guardians.length}</dd>
      <dt>Your key</dt>
      <dd><code>{terms.key}</code></dd>
    </dl>
    {#if kit}
      <p class="does"><button type="button" onclick={() => download(kit.fileName, kit.text)}>Download the recovery kit again</button></p>
      <p class="small">
        Once block {terms.exitHeight} exists, the kit and your key recover the bitcoin without the cluster. Run
        <code>coffer escrow exit</code>, or follow the instructions in the kit. This app cannot do that. If your key is in a browser wallet,
        you must export it, or derive it from your recovery phrase.
      </p>
    {:else if view.active && lacksProof(c, loan)}
      <p class="small">
        After a key rotation, this browser cannot get the recovery kit. Use the browser in which you funded the loan, or run
        <code>coffer escrow kit --account {loan.account} --out FILE</code>.
      </p>
    {:else if view.active}
      <p class="small">To get the recovery kit again, choose “Add collateral” and complete its steps. You need not send anything.</p>
    {/if}
  </details>
</section>

<style>
.does {
  margin-bottom: var(--s2);
}
</style>
