import type { Asset } from 'coffer-sdk'
import { isFurtherNetwork } from 'coffer-sdk/networks.ts'
import { utxoNamed } from 'coffer-sdk/utxo.ts'
import { needsSweep } from './halt.ts'
import { count, pace } from './words.ts'

/** The seconds between two blocks, for estimating waits. */
const blockSeconds: Record<string, number> = { eth: 12, sol: 1, icp: 1 }

export function usualWait(chain: string, blocks: number): string {
  if (pace.quick) return 'a few seconds'
  // A rollup's blocks become final only after their data has become final on Ethereum.
  if (isFurtherNetwork(chain)) return 'up to about 30 minutes'
  if (blocks === 0) return chain === 'eth' ? 'about 13 minutes' : 'a few seconds'
  const s = (utxoNamed(chain)?.blockSeconds ?? blockSeconds[chain] ?? 60) * blocks
  if (s < 60) return 'a few seconds'
  // Whole hours would understate a wait such as 75 minutes by too much.
  return `about ${s < 7200 && s !== 3600 ? count(Math.round(s / 60), 'minute') : count(Math.round(s / 3600), 'hour')}`
}

/** How long a deposit or a repayment takes to count. Most assets must first be moved to the vault, which takes a second transaction. */
export function depositWait(asset: Asset, blocks: number): string {
  if (pace.quick || !needsSweep(asset) || isFurtherNetwork(asset.chain)) return usualWait(asset.chain, blocks)
  return asset.chain === 'eth' ? 'about 20 minutes' : 'about a minute'
}
