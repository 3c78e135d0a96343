<script lang="ts">
// The choice between a pooled loan and an escrow loan. It is absent unless the cluster offers both.
import { live } from '../lib/cluster.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'

const { escrow = false }: { escrow?: boolean } = $props()
const offer = live([], offerOf)
</script>

{#if offer.value}
  <fieldset aria-label="Where your bitcoin stays">
    <label class="option"><input type="radio" name="kind" checked={!escrow} onchange={() => (location.hash = '#/')}>Pooled loan</label>
    <label class="option"><input type="radio" name="kind" checked={escrow} onchange={() => (location.hash = '#/escrow')}>Escrow loan</label>
    <details class="small">
      <summary>Compare</summary>
      <p>
        <b>Pooled:</b> The operators hold your bitcoin together with that of others, and can lend it out. No single operator can take it,
        but enough of them together can, and so can thieves with their keys. The loan has no due date, and a liquidation can be partial.
      </p>
      <p>
        <b>Escrow:</b> Your bitcoin stays at an address of its own. The operators’ keys alone cannot take it, because a liquidation also
        needs
        {offer.value.quorum} of {offer.value.guardians.length} guardians. If Coffer disappears, you recover it yourself after a fixed block.
        You must keep your key and a recovery file, and repay by a due date.
      </p>
    </details>
  </fieldset>
{/if}

<style>
fieldset {
  display: flex;
  flex-wrap: wrap;
  align-items: center;
  gap: 0 var(--s3);
  margin-block: var(--s2) calc(-1 * var(--s3));
  padding: 0;
  border: 0;
}
.option {
  gap: var(--s2);
}
summary {
  padding-block: var(--s2);
}
details[open] {
  flex-basis: 100%;
}
p {
  max-width: 38rem;
  margin-bottom: var(--s2);
}
</style>
