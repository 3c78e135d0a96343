export type { EscrowSigner } from '../wallets/wallet.js'
export { collectionFee, debtAfter, dueHeight, exitDelay, maxBlocks, maxCoins, minBlocks, minCoinSats } from './figures.js'
export { type Expected, maxHeightGap, type ProvenEscrow, type VerifiedEscrow, verifyEscrow } from './funding.js'
export type { Kit } from './kit.js'
export {
  broadcastRelease,
  type EscrowLoan,
  escrowsOf,
  prepareEscrowLiquidation,
  prepareExit,
  prepareRelease,
  readEscrow,
  recoveryKit,
  type SweepOptions,
  type UnsignedSweep,
} from './loan.js'
export { type EscrowOffer, escrowOffer } from './offer.js'
export { type DigestSigner, keySigner, psbtSigner, type Signer } from './signer.js'
export type { Coin } from './spend.js'
export { pastedKey, type Terms, xOnlyKey } from './terms.js'
