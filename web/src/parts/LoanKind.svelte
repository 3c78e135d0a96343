<script lang="ts">
// The choice between the kinds of loan that this visitor can take. It is absent if there is only one.
import { account } from 'coffer-sdk'
import { untrack } from 'svelte'
import { live, net } from '../lib/cluster.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'
import { idOf } from '../lib/mine.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'

/** `bitcoin` is false while the form has other collateral, which cannot go into an escrow. */
const { kind, bitcoin = true }: { kind: 'simple' | 'supply' | 'escrow'; bitcoin?: boolean } = $props()

const offer = live([], offerOf)
/** A node could name guardians of its own, so escrow loans need pinned ones. */
const escrow = $derived(bitcoin && net.guardians.length > 0 ? offer.value : undefined)
const hasSupply = live([], async c => {
  const id = await idOf(c, wallet.current?.signer)
  return id !== '' && Number((await account(c, id)).health.borrowableValue) > 0
})
$effect(() => {
  void wallet.current
  untrack(() => hasSupply.refresh())
})
</script>

{#snippet option(value: typeof kind, page: string, label: string)}
  <label class="option"><input type="radio" name="kind" checked={kind === value} onchange={() => (location.hash = page)}>{label}</label>
{/snippet}

{#if escrow || hasSupply.value || kind === 'supply'}
  <fieldset aria-label="Kind of loan">
    {@render option('simple', '#/', 'Simple loan')}
    {#if hasSupply.value || kind === 'supply'}
      {@render option('supply', '#/supply-loan', 'Use my supply')}
    {/if}
    {#if escrow}
      {@render option('escrow', '#/escrow', 'Escrow loan')}
      <details class="small">
        <summary>Compare</summary>
        <p>
          <b>Simple loan:</b> The operators hold your bitcoin together with that of others, and can lend it out. No single operator can take
          it, but enough of them together can, and so can thieves with their keys. The loan has no due date, and a liquidation can be
          partial.
        </p>
        <p>
          <b>Escrow loan:</b> Your bitcoin stays at an address of its own. The operators’ keys alone cannot take it, because a liquidation
          also needs
          {escrow.quorum} of {escrow.guardians.length} guardians. If Coffer disappears, you recover it yourself after a fixed block. You
          must keep your key and a recovery file, and repay by a due date.
        </p>
      </details>
    {/if}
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
