<script lang="ts">
// Replaces an action that needs the signature of a wallet that is not connected.
import { canSign } from 'coffer-sdk/utxo.ts'
import { bare, short } from '../lib/format.ts'
import { wallet } from '../lib/wallet.svelte.ts'

const { controllers }: { controllers: string[] } = $props()
const signers = $derived(controllers.filter(canSign))
</script>

{#if signers.length > 0}
  <p class="says">This needs a signature from {signers.map(signer => short(bare(signer))).join(' or ')}.</p>
  <button type="button" class="main" onclick={() => (wallet.asking = true)}>Connect that wallet</button>
{:else}
  <p class="says">This needs a signature, and the account has no wallet that can sign requests.</p>
{/if}
