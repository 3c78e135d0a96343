/** The limits and amounts of an escrow loan. They need no cryptography, so a page can use them before it loads the rest. */

/** The shortest and the longest loan, in Bitcoin blocks. A day has about 144. */
export const minBlocks = 4320
export const maxBlocks = 48_240
/** The blocks between the due height and the exit height. */
export const exitDelay = 4320
/** The cluster does not record a coin of fewer satoshis. Such a coin can leave the escrow only after the exit height. */
export const minCoinSats = 100_000
/** How many coins count as collateral: the first, and the largest others. */
export const maxCoins = 8

/** The height from which a loan can be liquidated even if it is healthy. */
export const dueHeight = (terms: { exitHeight: number }): number => terms.exitHeight - exitDelay

/** What a loan of so many base units owes after so many blocks at a fixed rate, rounded up. A year has 52,560 blocks. */
export function debtAfter(units: bigint, fixedRateBps: number, blocks: number): bigint {
  const scale = 52_560n * 10_000n
  return units + (units * BigInt(fixedRateBps) * BigInt(blocks) + scale - 1n) / scale
}

/** The weight of an input whose witness has items of these sizes. */
export const inputWeight = (items: number[]): number => items.reduce((sum, size) => sum + (size < 253 ? 1 : 3) + size, 4 * 41 + 1)

/** The fee in satoshis for a weight, at a rate in sat/kvB. */
export const feeOf = (weight: number, rate: number): number => Math.ceil((Math.ceil(weight / 4) * rate) / 1000)

/** The fee in satoshis of a liquidation that spends so many coins. The collateral is the value of the coins less this fee. */
export function collectionFee(terms: { guardians: readonly string[]; quorum: number; feeRate: number }, coins: number): number {
  const signatures = terms.guardians.map((_, i) => (i < terms.quorum ? 64 : 0))
  const input = inputWeight([...signatures, 64, 36 + 34 * signatures.length, 97])
  return feeOf(4 * (10 + 2 * 43) + 2 + coins * input, terms.feeRate)
}
