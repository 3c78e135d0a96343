<script lang="ts">
// The testnet's button that carries out the loan in the borrow form.
import type { Pool } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { type LoanAsk, tryLoan } from '../lib/try.ts'
import { failure } from '../lib/words.ts'
import Line from './Line.svelte'

const { ask, give, take, why }: { ask: LoanAsk | undefined; give: Pool; take: Pool; why: string } = $props()

let trying = $state<{ what: string; time: string }[]>([])
let failed = $state<unknown>()
async function go() {
  if (!net.client || !ask) return
  failed = undefined
  trying = [{ what: 'Starting', time: new Date().toISOString() }]
  try {
    const id = await tryLoan(net.client, { ask, give, take }, step => {
      trying = [...trying.filter(s => s.what !== 'Starting'), { what: step, time: new Date().toISOString() }]
    })
    location.hash = `#/loan/${id}`
  } catch (error) {
    failed = error
    trying = []
  }
}
</script>

{#if trying.length > 0}
  <Line stops={trying.map((s, i) => ({ ...s, at: i === trying.length - 1 ? 'now' : 'done' }))} />
{:else}
  <button type="button" class="main large" disabled={!ask?.signer} aria-describedby="try-why" onclick={go}>Try it with test coins</button>
  {#if !ask?.signer}
    <p id="try-why" class="small">{why || 'This needs a connected wallet.'}</p>
  {/if}
  {#if failed}
    <p class="says" role="alert">{failure(failed)}</p>
  {/if}
{/if}
