<script lang="ts">
// The dashboard of the connected wallet and this browser's loans, or of the wallet or account that the URL names.
import { route } from '../lib/route.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import Dashboard from '../parts/Dashboard.svelte'

const named = route.id
const subject = $derived(named || wallet.current?.signer || '')
</script>

<svelte:head><title>Account · Coffer</title></svelte:head>

<!-- Another wallet starts afresh, so that it never sees the figures or deposit addresses of the previous one. -->
{#key subject}
  <Dashboard {subject} withRemembered={!named} />
{/key}
