<script lang="ts" generics="T">
// A snapshot while it loads, fails or is available. Outdated data stays visible in gray, with its age.
import type { Snippet } from 'svelte'
import { type Live, net } from '../lib/cluster.svelte.ts'
import { seconds, span } from '../lib/format.ts'
import { failure } from '../lib/words.ts'

const { of, rows = 3, children }: { of: Live<T>; rows?: number; children: Snippet<[T]> } = $props()
const old = $derived(of.failed !== undefined && net.now - of.at > 8000)
</script>

{#if of.value !== undefined}
  {#if old}
    <p class="says" role="status">
      {failure(of.failed)} These figures were last updated at {seconds(of.at)}, {span(net.now - of.at)} ago.
      <button type="button" onclick={() => of.refresh()}>Retry</button>
    </p>
  {/if}
  <div class={{ old }}>{@render children(of.value)}</div>
{:else if of.failed}
  <p class="says" role="status">{failure(of.failed)}</p>
  <button type="button" onclick={() => of.refresh()}>Retry</button>
{:else}
  <div class="late" aria-busy="true">
    <p class="out">Loading</p>
    {#each Array(rows) as _, i (i)}
      <i class="ghost a"></i><i class="ghost b"></i>
    {/each}
  </div>
{/if}
