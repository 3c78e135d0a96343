<script lang="ts">
// What a supplied balance has earned, and what a month brings at the current rate.
import { earningsOf } from '../lib/earnings.ts'
import { coins } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'

/** Without a summary, only the estimate is shown. */
const { summary, position }: { summary: Schemas['Summary'] | undefined; position: Schemas['Position'] } = $props()
const { earned, lost, monthly } = $derived(earningsOf(position, summary))
</script>

{#if earned !== undefined}
  <span>Earned so far: {summary?.complete ? '' : 'at least'} <b>{coins(earned, position)}</b></span>
{/if}
{#if lost}
  <span class="danger">Your share of losses: {coins(lost, position, 'up')}</span>
{/if}
<small
  >{Number(position.supplyApy) > 0 ? `About ${coins(monthly, position)} a month at this rate` : 'It earns once others borrow it'}</small
>

<style>
span,
small {
  display: block;
}
</style>
