<script lang="ts">
// Downloads an account's statement: the CSV file for bookkeeping and tax tools.
import { type Coffer, statement } from 'coffer-sdk'
import { failure } from '../lib/words.ts'

const { c, id, label = 'Download statement (CSV)' }: { c: Coffer; id: string; label?: string } = $props()
const uid = $props.id()
let limited = $state(false)
let from = $state('')
let to = $state('')

/** Takes only dates from a node's text, because the page may show an address. */
const periodsIn = (text: string) =>
  [...text.matchAll(/(\d{4}-\d\d-\d\d)T(\d\d:\d\d):\d\dZ(?:\/| to )(\d{4}-\d\d-\d\d)T(\d\d:\d\d)/g)]
    .map(([, firstDay, start, lastDay, end]) => `from ${firstDay} ${start} to ${lastDay} ${end}`)
    .join(' and ')

/** Saves the file, and returns the periods that it names as missing. */
async function download() {
  const period = limited ? { from, to } : { from: '', to: '' }
  const link = document.createElement('a')
  link.download = `coffer-${id}${period.from && `-from-${period.from}`}${period.to && `-to-${period.to}`}.csv`
  const file = await statement(c, id, period)
  link.href = URL.createObjectURL(new Blob([file], { type: 'text/csv' }))
  link.click()
  URL.revokeObjectURL(link.href)
  return periodsIn(file.match(/^[^,\n]*,missing-history,.*/gm)?.join() ?? '')
}
let asked = $state<Promise<string>>()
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
{:then missing}
  {#if missing}
    <p class="says" role="alert">The statement lacks any transactions {missing} (UTC). Another node may have them.</p>
  {/if}
{:catch error}
  {const missing = $derived(periodsIn(String(error)))}
  <p class="says" role="alert">
    {missing ? `This node has no records ${missing} (UTC). Choose a later period, or no period.` : failure(error)}
  </p>
{/await}
