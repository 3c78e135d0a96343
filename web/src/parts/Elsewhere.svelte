<script lang="ts">
// Shows a message to be signed on another device, and accepts the pasted signature.
import { wallet } from '../lib/wallet.svelte.ts'
import Copy from './Copy.svelte'

let signature = $state('')
let publicKey = $state('')
const asked = $derived(wallet.elsewhere)

function take(e: Event) {
  e.preventDefault()
  asked?.take({ signature, ...(publicKey && { publicKey: publicKey.trim() }) })
  wallet.elsewhere = undefined
}

function cancel() {
  asked?.stop(new Error('you canceled the request'))
  wallet.elsewhere = undefined
}

function save() {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([asked?.text ?? '']))
  link.download = 'request.txt'
  link.click()
  URL.revokeObjectURL(link.href)
}
</script>

{#if asked}
  <form class="says" onsubmit={take}>
    <p>Sign the message on your device, then paste the signature here. Sign it exactly as shown, without a trailing newline.</p>
    <p class="does">
      <Copy text={asked.text} what="Copy message" />
      <button type="button" onclick={save}>Save as file</button>
    </p>
    <div class="field">
      <label for="signature">Signature</label>
      <input id="signature" class="mono" autocomplete="off" spellcheck="false" bind:value={signature}>
    </div>
    {#if asked.scheme.startsWith('ic-')}
      <div class="field">
        <label for="public">Public key (DER, in hex)</label>
        <input id="public" class="mono" autocomplete="off" spellcheck="false" bind:value={publicKey}>
      </div>
    {/if}
    <p class="does">
      <button type="submit" class="main" disabled={!signature.trim()}>Submit</button>
      <button type="button" onclick={cancel}>Cancel</button>
    </p>
    <p class="small" role="status">{signature.trim() ? '' : 'Paste the signature first.'}</p>
  </form>
{/if}
