import { type Pool, read } from 'coffer-sdk'
import { utxoOf } from 'coffer-sdk/utxo.ts'
import { live, net } from './cluster.svelte.ts'
import { isHalted, needsSweep } from './halt.ts'
import { depositWait } from './wait.ts'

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

/** When a transfer to a pool counts, such as "in about 1 hour", and whether that is open-ended. Call it while a component is created. */
export function liveWait(): (pool: Pool) => { text: string; delayed: boolean } {
  const cluster = live(['cluster'], c => read(c, '/v1/cluster'))
  const depth = liveDepth()
  return pool => {
    const asset = net.client?.assets[pool.id]
    const until = (event: string) => ({ text: `only after the ${event}`, delayed: true })
    if (!asset || cluster.value?.chains.some(chain => chain.name === asset.chain && chain.stalled)) return until('outage')
    if (needsSweep(asset) && (isHalted(pool) || cluster.value?.paused)) return until(isHalted(pool) ? 'halt' : 'pause')
    return { text: `in ${depositWait(asset, depth(pool.id))}`, delayed: false }
  }
}
