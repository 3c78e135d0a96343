<script lang="ts">
// An account's open offers to repay with collateral.
import { bps, coins, fixed, ticker, when } from '../lib/format.ts'
import { positionIn } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { fromNode, which } from '../lib/words.ts'

const { account, own }: { account: Schemas['Account']; own: boolean } = $props()

const coin = (pool: string) => positionIn(account, pool) ?? { symbol: pool, decimals: 0 }

function cancel(offer: number) {
  const [signer, here] = [wallet.current?.signer, location.hash]
  if (signer) sign({ ask: { action: 'Cancel offer', signer, account: account.id, offer }, says: `cancel offer ${offer}`, next: () => here })
}
</script>

{#if account.offers?.length}
  <section class="part">
    <h2>Open offers</h2>
    {#each account.offers as o (o.id)}
      <div class="item">
        <p>
          Offer {Number(o.id)} sells {ticker(coin(o.collateralPool))}{which(coin(o.collateralPool))} at a discount of
          {bps(o.discountBps)} to repay
          {o.amount ? `up to ${coins(o.amount, coin(o.pool))}` : ticker(coin(o.pool))}{which(coin(o.pool))}, until {when(o.expires)}.
          {#if o.triggerHealthFactor}
            Below a health factor of {fixed(o.triggerHealthFactor, 2)}, it sells enough to restore {fixed(o.targetHealthFactor ?? '', 2)}.
          {/if}
          {#if Number(o.minPrice) > 0}
            Its minimum price is {coins(o.minPrice, coin(o.pool))}.
          {/if}
          {#if o.code !== 'NOT_TRIGGERED'}
            {o.detail ? `It cannot be filled now. ${fromNode(o.detail)}` : 'It is waiting for a buyer.'}
          {/if}
        </p>
        {#if own}
          <button type="button" onclick={() => cancel(o.id)}>Cancel offer {Number(o.id)}</button>
        {/if}
      </div>
    {/each}
  </section>
{/if}

<style>
button {
  margin-top: var(--s2);
}
</style>
