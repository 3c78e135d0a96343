<script lang="ts">
// Reminds a borrower of a payment link that they opened, until its transfer is listed.
import { net } from '../lib/cluster.svelte.ts'
import { exact, when } from '../lib/format.ts'
import { forgetLink, openedLink } from '../lib/opened-link.svelte.ts'
import type { Schemas } from '../lib/types.ts'

const { account, activities }: { account: string; activities: Schemas['Activity'][] } = $props()
const link = $derived(openedLink(account, activities))
const asset = $derived(link && net.client?.assets[link.pool])
</script>

<div role="status">
  {#if link && asset}
    <div class="says">
      <p>
        You opened your wallet at {when(link.at)} to pay {exact(link.amount, asset)}. <b>If you paid that, do not pay it again.</b> It
        appears here once it is in a block.
      </p>
      <p class="does"><button type="button" onclick={() => forgetLink(account)}>I did not pay</button></p>
    </div>
  {/if}
</div>
