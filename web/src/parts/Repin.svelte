<script lang="ts">
// Lets the user accept rotated keys that too few founding members have signed. It never shows the node's fingerprint.
import type { Coffer } from 'coffer-sdk'
import { failure } from '../lib/words.ts'

const { c, onaccepted }: { c: Coffer; onaccepted: () => void } = $props()
const id = $props.id()
let fingerprint = $state('')
let failed = $state<unknown>()

async function accept(event: SubmitEvent) {
  event.preventDefault()
  try {
    const { repin } = await import('../lib/keys.ts')
    await repin(c, fingerprint)
    onaccepted()
  } catch (error) {
    failed = error
  }
}
</script>

<form onsubmit={accept}>
  <p class="small">
    Take the fingerprint from what several operators and guardians publish outside this site. Whoever chooses it chooses where your deposits
    go. You can withdraw without it.
  </p>
  <div class="field">
    <label for={id}>Fingerprint of the new keys</label>
    <input {id} class="mono" required autocomplete="off" spellcheck="false" bind:value={fingerprint}>
  </div>
  <p class="does"><button type="submit">Accept the new keys</button></p>
  {#if failed}
    <p class="risk" role="alert">{failure(failed)}</p>
  {/if}
</form>
