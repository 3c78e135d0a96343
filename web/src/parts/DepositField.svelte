<script lang="ts">
// The amount of a transfer that the user chooses. It is cleared once a transfer arrives, so that the page does not ask for it again.
import type { Pool } from 'coffer-sdk'
import { exact, misread, ticker } from '../lib/format.ts'
import { depositAmount } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { chainName } from '../lib/words.ts'

let {
  label,
  pool,
  minimum,
  deposits,
  value = $bindable(),
}: {
  label: string
  pool: Pool
  minimum: string
  /** The deposits to the address in question. */
  deposits: Schemas['Activity'][]
  value: string
} = $props()

const key = $props.id()
const input = $derived(depositAmount(value, pool, minimum))
let arrived = $state(false)

let known: Set<string | undefined> | undefined
$effect(() => {
  const ids = deposits.map(d => d.inflow ?? d.txid)
  if (known && ids.some(id => !known?.has(id))) {
    value = ''
    arrived = true
  }
  known = new Set([...(known ?? []), ...ids])
})
</script>

<div class="field">
  <label for={key}>{label}</label>
  <div class="sum">
    <input
      id={key}
      inputmode="decimal"
      autocomplete="off"
      bind:value
      aria-invalid={input.problem !== undefined}
      aria-describedby="{key}-why"
    >
  </div>
  <p class="under small"><span>{ticker(pool)} on {chainName(pool.chain)}</span><span>Minimum: {exact(minimum, pool)}</span></p>
  <div id="{key}-why" aria-live="polite">
    {#if input.problem}
      <p class="says">{input.problem}</p>
      {#if input.tooSmall}
        <button type="button" onclick={() => (value = minimum)}>Use the minimum</button>
      {/if}
    {:else if misread(value)}
      <p class="says">{misread(value)}</p>
    {:else if arrived && value === ''}
      <p class="says">Your transfer was detected. Enter an amount only if you want to send more.</p>
    {/if}
  </div>
</div>

<style>
.field {
  margin-top: var(--s3);
}
</style>
