<script lang="ts">
// A transaction ID, linked to a block explorer if its network is public.
import { explorerUrl } from '../lib/explorer.ts'
import { short } from '../lib/format.ts'

interface Props {
  /** The network's CAIP-2 ID. */
  chain: string
  txid: string
  /** The asset's `token`. Without it, a transaction on the Internet Computer has no link. */
  token?: string | undefined
  /** Shows only both ends of the ID. */
  brief?: boolean
}
const { chain, txid, token, brief = false }: Props = $props()
const href = $derived(explorerUrl(chain, txid, token))
const text = $derived(brief ? short(txid) : txid)
</script>

{#if href}
  <a {href} target="_blank" rel="noopener noreferrer"><code>{text}</code><span class="out"> (opens a block explorer in a new tab)</span></a>
{:else}
  <code title={brief ? txid : undefined}>{text}</code>
{/if}
