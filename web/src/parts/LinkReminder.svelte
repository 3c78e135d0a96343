<script lang="ts">
// Reminds a borrower of each payment link that they opened, until its transfer is listed.
import { net } from '../lib/cluster.svelte.ts'
import { exact, when } from '../lib/format.ts'
import { forgetLink, openedLinks } from '../lib/opened-link.svelte.ts'
import type { Schemas } from '../lib/types.ts'

const { account, activities }: { account: string; activities: Schemas['Activity'][] } = $props()
</script>

<div role="status">
  {#each openedLinks(account, activities) as link, i (i)}
    {const asset = $derived(net.client?.assets[link.pool] ?? { symbol: link.pool, decimals: 0 })}
    <div class="says">
      <p>
        You opened your wallet at {when(link.at)} to pay {exact(link.amount, asset)}. <b>If you paid that, do not pay it again.</b> It
        appears here once it is in a block.
      </p>
      <p class="does"><button type="button" onclick={() => forgetLink(account, link)}>I did not pay</button></p>
    </div>
  {/each}
</div>
