<script lang="ts">
// The choice between a pooled loan and an escrow loan. It is absent unless the cluster offers both.
import { live } from '../lib/cluster.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'

const { escrow = false }: { escrow?: boolean } = $props()
const offer = live([], offerOf)
</script>

{#if offer.value}
  <fieldset>
    <legend>Where your bitcoin stays</legend>
    <div>
      <label class="option">
        <input type="radio" name="kind" checked={!escrow} onchange={() => (location.hash = '#/')}>
        <b>Pooled loan</b>
      </label>
      <p class="small">
        The operators hold your bitcoin together with that of others, and can lend it out. No single operator can take it, but enough of
        them together can, and so can thieves with their keys. The loan has no due date, and a liquidation can be partial.
      </p>
    </div>
    <div>
      <label class="option">
        <input type="radio" name="kind" checked={escrow} onchange={() => (location.hash = '#/escrow')}>
        <b>Escrow loan</b>
      </label>
      <p class="small">
        Your bitcoin stays at an address of its own. The operators’ keys alone cannot take it, because a liquidation also needs
        {offer.value.quorum} of {offer.value.guardians.length} guardians. If Coffer disappears, you recover it yourself after a fixed block.
        You must keep your key and a recovery file, and repay by a due date.
      </p>
    </div>
  </fieldset>
{/if}

<style>
fieldset {
  display: grid;
  grid-template-columns: repeat(auto-fit, minmax(min(18rem, 100%), 1fr));
  gap: var(--s2);
  margin-top: var(--s4);
  padding: 0;
  border: 0;
}
legend {
  padding: 0;
  margin-bottom: var(--s1);
  font-weight: 700;
}
div {
  padding: var(--s1) var(--s3) var(--s3);
  border: var(--hair);
}
div:has(:checked) {
  background: var(--field);
  border-color: var(--accent);
}
</style>
