<script lang="ts">
// The payment of the collateral that a simple loan still lacks.
import { liveDepth } from '../lib/finality.svelte.ts'
import { when } from '../lib/format.ts'
import { deposits } from '../lib/journey.ts'
import type { LoanPage } from '../lib/loan.ts'
import { depth } from '../lib/position.ts'
import { depositWait } from '../lib/wait.ts'
import Slip from './Slip.svelte'

/** `confirmed` means that the terms do not rest on one node's word, and `asked` that a wallet was asked to send. */
const { view, confirmed, asked, invite }: { view: LoanPage; confirmed: boolean; asked: boolean; invite: boolean } = $props()

const usualDepth = liveDepth()
const { c, account, give, loan } = $derived(view)
const quote = $derived(loan.deposit)
const asset = $derived(c.assets[give.id])
const earlier = $derived(deposits(view)[0])
</script>

<section class="part" aria-label="Collateral">
  {#if !confirmed || !asset}
    <p class="says" role="status">The deposit address appears once enough nodes confirm the terms of this loan.</p>
  {:else}
    {#if !asked && invite}
      <p>
        {#if quote && Number(quote.fee) > 0 && Date.parse(quote.validUntil) < Date.parse(loan.until)}
          The amount includes fees until {when(quote.validUntil)}.
        {:else}
          Send it by {when(loan.until)}.
        {/if}
        It confirms in {depositWait(asset, earlier ? depth(earlier) : usualDepth(give.id))}.
      </p>
    {/if}
    <Slip {c} account={account.id} pool={give.id} purpose="supply" amount={view.missing} {quote} {invite} activities={view.activities} />
  {/if}
</section>
