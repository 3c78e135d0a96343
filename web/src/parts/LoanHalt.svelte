<script lang="ts">
// What a halt of the cluster, an asset or a chain means for a simple loan.
import type { Asset } from 'coffer-sdk'
import { ticker } from '../lib/format.ts'
import { isHalted, needsSweep } from '../lib/halt.ts'
import type { LoanPage } from '../lib/loan.ts'
import { which } from '../lib/words.ts'

const { view }: { view: LoanPage } = $props()

const halted = $derived([view.give, view.take].filter(isHalted).flatMap(pool => view.c.assets[pool.id] ?? []))
const delayed = $derived(halted.filter(needsSweep))
const names = (assets: Asset[]) => assets.map(asset => ticker(asset) + which(asset)).join(' and ')
</script>

{#if halted.length > 0 && (view.runs || view.returning || Number(view.kept) > 0 || (view.back && !view.back.paid))}
  <section class="part" role="status">
    <header>
      <h2>A halt affects this loan</h2>
    </header>
    <p>
      Payouts of {names(halted)} are halted until the operators vote to resume them.
      {#if view.runs && !view.paid && !view.unpaid}
        Your loan may not be paid out until then.
      {:else}
        You {halted[0]?.id === view.give.id ? 'cannot' : 'may not'} get collateral back until then.
      {/if}
    </p>
    {#if view.missing}
      <p class="says"><b>Wait for the halt to end before you send collateral.</b></p>
    {:else if view.runs && !view.waits}
      <p class="says">
        Interest still accrues, and the loan may still be liquidated. <b>You can still repay or add collateral.</b>
        {#if delayed.length > 0}
          Transfers of {names(delayed)} count only after the halt.
        {/if}
      </p>
    {/if}
    <a class={['button', { main: view.missing }]} href="#/status">See the reason</a>
  </section>
{/if}
