<script lang="ts">
// What lenders risk through escrow loans. It is absent unless the cluster offers them, in `pool` if that is given.
import { live } from '../lib/cluster.svelte.ts'
import { offerOf } from '../lib/escrow-offer.ts'
import { bps, thousands } from '../lib/format.ts'

const { pool }: { pool?: string } = $props()
const offer = live([], offerOf)
const dollars = (n: number) => `$${thousands(String(n))}`
</script>

{#if offer.value && (!pool || offer.value.pools.includes(pool))}
  <details class="more">
    <summary>What lenders risk through escrow loans</summary>
    <p>
      {pool ? 'This pool also lends' : 'The stablecoin pools also lend'} against bitcoin that Coffer cannot take without the guardians.
      These loans total {dollars(offer.value.lentUsd)}, and are limited to {dollars(offer.value.debtCapUsd)}. Lenders lose money if:
    </p>
    <ul>
      <li>the price of bitcoin falls faster than a loan is liquidated;</li>
      <li>a liquidated debt has grown by more than {bps(offer.value.rateLimitBps)} a year, because no more can be collected;</li>
      <li>thieves with the cluster’s key shares release an escrow; or</li>
      <li>
        nothing is collected within about 30 days after a loan is due, for example because the cluster has vanished or the guardians have
        stopped. The borrower then keeps both the loan and the bitcoin.
      </li>
    </ul>
  </details>
{/if}
