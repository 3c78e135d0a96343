<script lang="ts">
// Replaces an action that needs the signature of a wallet that is not connected.
import { bare, short } from '../lib/format.ts'
import { wallet } from '../lib/wallet.svelte.ts'

const { controllers }: { controllers: string[] } = $props()
</script>

<p class="says">This needs a signature from {controllers.map(signer => short(bare(signer))).join(' or ')}.</p>
<button type="button" class="main" onclick={() => (wallet.asking = true)}>Connect that wallet</button>
