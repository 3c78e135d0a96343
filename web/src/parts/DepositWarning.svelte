<script lang="ts">
// Which token a deposit address is shown for, and on which network.
import type { Asset } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { ticker } from '../lib/format.ts'
import { chainName } from '../lib/words.ts'

const { asset }: { asset: Asset } = $props()
</script>

Send only {ticker(asset)} on {chainName(asset.chain)}{isEvm(asset.caip2) ? ` (chain ID ${asset.caip2.split(':')[1]})` : ''}.
{#if asset.token}
  The token’s address is <code class="anywhere">{asset.token}</code>.
{/if}
