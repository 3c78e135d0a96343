<script lang="ts">
// Which token a deposit address accepts, and which coins are lost there.
import type { Asset } from 'coffer-sdk'
import { ticker } from '../lib/format.ts'
import { chainName } from '../lib/words.ts'

const { asset }: { asset: Asset } = $props()

const mistakes: Record<string, string> = {
  btc: 'Inscriptions, runes and BRC-20 tokens are spent as plain bitcoin and lost. Do not use Lightning or wrapped bitcoin.',
  eth: 'Coins sent on another network, such as Arbitrum or BNB Chain, and unlisted tokens are not credited and cannot be returned.',
  sol: 'Unlisted tokens are not credited and cannot be returned. No memo is needed.',
  icp: 'Unlisted tokens are not credited and cannot be returned. No memo is needed.',
}
</script>

Send only {ticker(asset)} on {chainName(asset.chain)}.
{#if asset.token}
  The token’s address is <code class="anywhere">{asset.token}</code>.
{/if}
{mistakes[asset.chain] ?? ''}
