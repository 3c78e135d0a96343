<script lang="ts">
// Downloads an account's statement: the CSV file for bookkeeping and tax tools.
import { type Coffer, statement } from 'coffer-sdk'
import { failure } from '../lib/words.ts'

const { c, id, label = 'Download statement (CSV)' }: { c: Coffer; id: string; label?: string } = $props()
const uid = $props.id()
let limited = $state(false)
let from = $state('')
let to = $state('')

async function download() {
  const period = limited ? { from, to } : { from: '', to: '' }
  const link = document.createElement('a')
  link.download = `coffer-${id}${period.from && `-from-${period.from}`}${period.to && `-to-${period.to}`}.csv`
  link.href = URL.createObjectURL(new Blob([await statement(c, id, period)], { type: 'text/csv' }))
  link.click()
  URL.revokeObjectURL(link.href)
}
let asked = $state<Promise<void>>()
</script>

<form
  onsubmit={event => {
    event.preventDefault()
    asked = download()
  }}
>
  <details bind:open={limited}>
    <summary>Limit the statement to a period</summary>
    {#if limited}
      <div class="field">
        <label for="{uid}-from">First day (UTC)</label>
        <input id="{uid}-from" type="date" max={to || undefined} bind:value={from}>
      </div>
      <div class="field">
        <label for="{uid}-to">Last day (UTC)</label>
        <input id="{uid}-to" type="date" bind:value={to}>
      </div>
    {/if}
  </details>
  <p class="does"><button type="submit">{label}</button></p>
</form>
{#await asked}
  <p class="small" role="status">Preparing the statement</p>
{:catch error}
  <p class="says" role="alert">{failure(error)}</p>
{/await}
