<script lang="ts">
// The open loans of the connected wallet and of this browser, for pages other than the dashboard.
import { pools } from 'coffer-sdk'
import { untrack } from 'svelte'
import { live } from '../lib/cluster.svelte.ts'
import { readLoans } from '../lib/mine.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import Loans from './Loans.svelte'

const data = live(['markets'], async c => {
  const signer = wallet.current?.signer
  const [all, holdings] = await Promise.all([pools(c), readLoans(c, signer)])
  return { signer, pools: all, holdings }
})
$effect(() => {
  void wallet.current?.signer
  untrack(() => data.refresh())
})
</script>

{#if data.value && data.value.signer === wallet.current?.signer}
  <Loans pools={data.value.pools} holdings={data.value.holdings} />
{/if}
