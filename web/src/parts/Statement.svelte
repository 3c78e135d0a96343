<script lang="ts">
// Downloads an account's statement: the CSV file for bookkeeping and tax tools.
import { type Coffer, statement } from 'coffer-sdk'
import { failure } from '../lib/words.ts'

const { c, id, label = 'Download statement (CSV)' }: { c: Coffer; id: string; label?: string } = $props()

async function download() {
  const link = document.createElement('a')
  link.download = `coffer-${id}.csv`
  link.href = URL.createObjectURL(new Blob([await statement(c, id)], { type: 'text/csv' }))
  link.click()
  URL.revokeObjectURL(link.href)
}
let asked = $state<Promise<void>>()
</script>

<p class="does"><button type="button" onclick={() => (asked = download())}>{label}</button></p>
{#await asked}
  <p class="small" role="status">Preparing the statement</p>
{:catch error}
  <p class="says" role="alert">{failure(error)}</p>
{/await}
