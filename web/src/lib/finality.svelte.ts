import { read } from 'coffer-sdk'
import { utxoOf } from 'coffer-sdk/utxo.ts'
import { live, net } from './cluster.svelte.ts'

/**
 * The confirmations after which a deposit of an asset usually counts in full. It is 0 where the chain reports finality itself.
 * Call it while a component is created.
 */
export function liveDepth(): (asset: string) => number {
  const cluster = live(['cluster'], c => read(c, '/v1/cluster'))
  return asset => {
    const caip2 = net.client?.assets[asset]?.caip2 ?? ''
    const utxo = utxoOf(caip2)
    if (!utxo?.minFinal) return utxo ? 6 : 0
    // The ledger enforces the minimum, so a node cannot promise a shorter wait.
    return Math.max(Number(cluster.value?.chains.find(chain => chain.caip2 === caip2)?.finality) || 0, utxo.minFinal)
  }
}
