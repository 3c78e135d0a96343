<script lang="ts">
// The terms that the escrow's address commits to, and the recovery kit once the escrow is funded.
import { dueHeight, recoveryKit } from 'coffer-sdk/escrow'
import { bare, bps, coins } from '../lib/format.ts'
import { onNetwork } from '../lib/words.ts'
import { download } from './download.ts'
import { duration, type View } from './view.ts'

const { view }: { view: View } = $props()
const { loan, take } = $derived(view)
const { terms } = $derived(loan)
const hasKit = $derived(loan.phase !== 'WAITING' || loan.coins.length > 0)

function saveKit() {
  const { fileName, text } = recoveryKit(loan)
  download(fileName, text)
}
</script>

<section class="part">
  <h2>Terms</h2>
  <dl class="rows">
    <dt>Loan</dt>
    <dd>
      {coins(view.amount, take)}{onNetwork(take)}<small>to <code>{bare(loan.to)}</code></small>
      {#if loan.outflow}
        <a class="small" href="#/payout/{loan.outflow}">Track the payout</a>
      {/if}
    </dd>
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
  {#if hasKit}
    <p class="does"><button type="button" onclick={saveKit}>Download the recovery kit again</button></p>
    <p class="small">
      Once block {terms.exitHeight} exists, the kit and your key recover the bitcoin without the cluster. Run
      <code>coffer escrow exit</code>, or follow the instructions in the kit. Keep your first copy too, because you checked its terms.
    </p>
  {/if}
</section>

<style>
.does {
  margin-bottom: var(--s2);
}
</style>
