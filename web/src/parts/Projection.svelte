<script lang="ts">
// The fee of an action that no node can preview, such as a transfer, and the health factor before and after it.
import { afterCut, type Pool } from 'coffer-sdk'
import type { Snippet } from 'svelte'
import { healthOf } from '../lib/health.ts'
import { type Change, healthAfter } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'

const {
  health,
  pools,
  changes,
  children,
}: {
  health: Schemas['Health']
  pools: Pool[]
  changes: Change[]
  /** The rows above the health factor. */
  children: Snippet
} = $props()
</script>

<dl class="rows">
  {@render children()}
  <dt>Health factor</dt>
  <dd>
    {#if health.unknown}
      Unknown without current prices
    {:else}
      {healthOf(health, pools) ?? 'No debt'} <span aria-hidden="true">→</span><span class="out">changes to</span>
      <b>{healthAfter(health, pools, changes) ?? 'No debt'}</b>
      <small>at the current prices</small>
      {#if health.afterCuts}
        <small>After the threshold cut: {healthAfter(health, pools.map(afterCut), changes) ?? 'No debt'}</small>
      {/if}
    {/if}
  </dd>
</dl>

<style>
dl {
  margin-block: var(--s2);
}
</style>
