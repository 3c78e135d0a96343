<script lang="ts">
// The wait for an asset whose deposits count only when they are final. It shows nothing for other assets.
import { utxoOf } from 'coffer-sdk/utxo.ts'
import { net } from '../lib/cluster.svelte.ts'
import { liveDepth } from '../lib/finality.svelte.ts'
import { usualWait } from '../lib/wait.ts'

const { asset, repay = false }: { asset: string; repay?: boolean } = $props()

const utxo = $derived(utxoOf(net.client?.assets[asset]?.caip2 ?? ''))
const depth = liveDepth()
</script>

{#if utxo?.minFinal}
  <p class="says">
    A {repay ? 'repayment in' : 'deposit of'} {utxo.symbol} counts only when it is final, after {depth(asset)} confirmations.
    <b>{repay ? 'It' : 'A top-up'} protects a loan from liquidation only after {usualWait(utxo.name, depth(asset))}.</b>
  </p>
{/if}
