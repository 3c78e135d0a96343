<script lang="ts">
// What a liquidation takes from the escrow, and what it returns.
import { bare, coins, price, when } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import Tx from '../parts/Tx.svelte'
import { penalty, type View } from './view.ts'

const { view, collection, chain }: { view: View; collection: Schemas['Collection']; chain: string } = $props()
const { loan, bitcoin, take } = $derived(view)
</script>

<section class="part">
  <h2>Liquidation</h2>
  <dl class="rows">
    <dt>Debt cleared</dt>
    <dd>{coins(collection.repaid, take)}<small>at a bitcoin price of {price(collection.price)}</small></dd>
    <dt>To the liquidator</dt>
    <dd>{coins(collection.seized, bitcoin)}<small>including a penalty of {coins(penalty(loan), bitcoin)}</small></dd>
    <dt>Network fee</dt>
    <dd>{coins(collection.fee, bitcoin)}</dd>
    <dt>Back to you</dt>
    <dd>
      <b>{coins(collection.surplus, bitcoin)}</b><small>at <code>{bare(loan.terms.refundTo)}</code></small>
    </dd>
    {#if loan.phase === 'SEIZED'}
      <dt>Approvals</dt>
      <dd>{collection.signers.length} of {loan.terms.quorum}<small>needed by {when(collection.deadline)}</small></dd>
    {:else}
      <dt>Transaction</dt>
      <dd><Tx {chain} txid={collection.txid} brief /><small>{collection.final ? 'final' : 'not final yet'}</small></dd>
    {/if}
  </dl>
</section>
