<script lang="ts">
// Who holds the coins, whether they are all there, and what covers a loss.
import { read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import Fresh from '../parts/Fresh.svelte'
import Holders from '../parts/Holders.svelte'
import Liquidations from '../parts/Liquidations.svelte'
import LossCover from '../parts/LossCover.svelte'
import Reserves from '../parts/Reserves.svelte'

const status = live(['cluster'], c => read(c, '/v1/status'))
</script>

<svelte:head><title>Safety · Coffer</title></svelte:head>

<h1>
  {#if !status.value}
    Safety
  {:else if status.value.custody.some(asset => Number(asset.missing) > 0)}
    Some <b class="wrap">reserves are missing</b>.
  {:else}
    Any <b>{status.value.m} of {status.value.n} operators</b> together can move the coins.
  {/if}
</h1>
<p class="lead">Their nodes and votes are on the <a href="#/status">status page</a>.</p>
<Fresh of={status} rows={5}>
  {#snippet children({ custody, members, escrows })}
    <Reserves {custody} />
    <div class="two even">
      <section class="part">
        <h2>Operators</h2>
        <Holders members={[...members].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))} />
      </section>
      {#if escrows?.guardians.length}
        <section class="part">
          <header>
            <h2>Escrow guardians</h2>
            <small>{escrows.quorum} of {escrows.guardians.length} must approve a liquidation</small>
          </header>
          <Holders guardians={escrows.guardians} />
        </section>
      {/if}
    </div>
  {/snippet}
</Fresh>
<LossCover />
<Liquidations />
