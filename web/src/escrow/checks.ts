/** What a borrower checks before signing: the guardians, Bitcoin's height, and how much thieves could take. */
import { type Expected, exitDelay, maxHeightGap } from 'coffer-sdk/escrow'
import { heightIn, keysIn } from './progress.ts'

/** Whether the borrower's keys are exactly those that a node reports. */
function sameGuardians(own: readonly string[], reported: readonly string[]): boolean {
  const keys = new Set(own.map(key => key.toLowerCase().slice(-64)))
  return keys.size > 0 && [...keys].sort().join() === [...reported].sort().join()
}

/** The borrower's height and guardians, and why they do not confirm a node's. Pinned guardians take the place of typed ones. */
export function checkFacts(
  typed: { height: string; guardians: string },
  pinned: readonly { key: string }[],
  reported: { height: number; guardians: readonly string[] },
) {
  const height = heightIn(typed.height) ?? 0
  const guardians = pinned.length > 0 ? pinned.map(g => g.key) : keysIn(typed.guardians)
  function problem() {
    if (guardians.length === 0) return 'Enter the guardians’ public keys.'
    if (!sameGuardians(guardians, reported.guardians))
      return `The node’s guardians differ from those that you ${pinned.length > 0 ? 'pinned' : 'entered'}.`
    if (!height) return 'Enter Bitcoin’s block height.'
    return Math.abs(height - reported.height) <= maxHeightGap ? '' : 'Your block height is more than a day from the node’s.'
  }
  return { height, guardians, problem: problem() }
}

/** Identifies the conditions that determine the risks. A node can change its offer after the borrower has read them. */
export const conditionsOf = (offer: Expected['accepted']): string =>
  [offer.quorum, offer.rateLimitBps, offer.liquidationBonusBps, offer.liquidationThresholdBps, offer.feeRate].join()

export interface Exposure {
  /** The loan, in whole stablecoins. */
  amount: string
  blocks: number
  quorum: number
  guardians: readonly string[]
  bonusBps: number
  rateLimitBps: number
}

/** Guardians accept a stablecoin price of up to $1.02, and a bitcoin price 3% below their own. */
const priceTolerance = 1.02 / 0.97
const blocksPerYear = 52_560

/** The most dollars' worth of bitcoin that operators can take, alone and with one guardian less than the quorum. It excludes network fees. */
export function worstLoss({ amount, blocks, quorum, guardians, bonusBps, rateLimitBps }: Exposure) {
  // The debt ceiling grows until the exit height.
  const ceiling = Number(amount) * (1 + ((rateLimitBps / 10_000) * (blocks + exitDelay)) / blocksPerYear)
  const alone = Math.ceil(ceiling * (bonusBps / 10_000) * priceTolerance)
  // Each honest guardian can be led to complete the quorum for a different coin.
  return { alone, withMinority: alone * (guardians.length - quorum + 1) }
}
