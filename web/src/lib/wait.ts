import { isFurtherNetwork } from 'coffer-sdk/networks.ts'
import { count, pace } from './words.ts'

/** The seconds between two blocks, for estimating waits. */
const blockSeconds: Record<string, number> = { btc: 600, eth: 12, sol: 1, icp: 1 }

export function usualWait(chain: string, blocks: number): string {
  if (pace.quick) return 'a few seconds'
  // A rollup's blocks become final only after their data has become final on Ethereum.
  if (isFurtherNetwork(chain)) return 'up to about 30 minutes'
  if (blocks === 0) return chain === 'eth' ? 'about 13 minutes' : 'a few seconds'
  const s = (blockSeconds[chain] ?? 60) * blocks
  return s < 60 ? 'a few seconds' : `about ${s < 3600 ? count(Math.round(s / 60), 'minute') : count(Math.round(s / 3600), 'hour')}`
}
