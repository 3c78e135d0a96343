<script lang="ts">
// Who is protected from what. A borrower sees this before signing, and again before funding.
import { bps } from '../lib/format.ts'

const { quorum, guardians, bonusBps, rateLimitBps }: { quorum: number; guardians: number; bonusBps: number; rateLimitBps: number } =
  $props()
</script>

<dl>
  <dt>If thieves hold all of the cluster’s key shares</dt>
  <dd>They can take nothing beyond a liquidation that the guardians have approved.</dd>
  <dt>If thieves control enough nodes, or the operators collude</dt>
  <dd>
    They can take nothing until the loan is due, or is unhealthy at its ceiling by the guardians’ own prices. The ceiling is the amount that
    you borrow plus {bps(rateLimitBps)} a year. They can then take the ceiling, the bonus of {bps(bonusBps - 10_000)}, a price margin of
    about 5% and the network fee, <b>even if you have repaid the loan or never received it</b>. So release your bitcoin promptly after you
    repay.
  </dd>
  <dt>If fewer than {quorum} of the {guardians} guardians join them</dt>
  <dd>They can take that amount at most once for each honest guardian.</dd>
  <dt>If {quorum} of the {guardians} guardians join them</dt>
  <dd><b>You lose everything in the escrow.</b></dd>
  <dt>If the guardians collude alone</dt>
  <dd>They can take nothing.</dd>
  <dt>If the cluster vanishes</dt>
  <dd>You can recover everything with your key and the recovery kit, from about 30 days after the due date.</dd>
  <dt>If you lose your key or the recovery kit</dt>
  <dd>Your bitcoin may be lost.</dd>
</dl>
<p class="says">
  You still trust the operators to pay out the loan and to credit your repayments. A node that serves this page could also change it and
  show you a false address. Only the app that you run yourself with <code>coffer web</code> is safe from a lying node.
</p>

<style>
dt {
  margin-top: var(--s2);
  padding-top: var(--s2);
  border-top: var(--hair);
  font-weight: 700;
}
</style>
