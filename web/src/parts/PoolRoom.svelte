<script lang="ts">
// What a depositor must know about a pool before sending: how much room it has left, and whether it has a deficit.
import { pools } from '../lib/cluster.svelte.ts'
import { editable, exact } from '../lib/format.ts'
import { deficit } from '../lib/limits.ts'

const { id, amount }: { id: string; amount: string | undefined } = $props()

const all = pools()
const pool = $derived(all.value?.find(p => p.id === id))
const room = $derived(pool?.maxDeposit)
</script>

{#if deficit(pool)}
  <p class="says">{deficit(pool)}</p>
{/if}
{#if pool && room !== undefined}
  {#if Number(room) === 0 || Number(room) < Number(pool.minDeposit)}
    <p class="says">The pool has no room for a deposit. A deposit would be suspended, not supplied.</p>
  {:else if amount === undefined || Number(amount) > Number(room) / 2}
    <!-- Other deposits may arrive first, so the limit also matters for an amount that still fits. -->
    <p class={Number(amount) > Number(room) ? 'says' : 'small'}>
      Send at most {exact(editable(room, pool), pool)}, which is the room that the pool has left. A deposit that does not fit when it
      arrives is suspended in full, and claiming it costs a fee.
    </p>
  {/if}
{/if}
