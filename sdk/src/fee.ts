import type { components } from './api.js'
import type { Action } from './text.js'

/** Quotes a payout in base units. Without arguments, it returns the pool's usual fee. */
type Quote = (to?: string, amount?: bigint) => Promise<components['schemas']['FeeQuote']>

/** A quarter covers about two full Ethereum blocks, each of which raises the base fee by an eighth. */
const withMargin = (fee: bigint): bigint => (fee * 5n + 3n) / 4n

/**
 * The maximum fee to add to an amount that `to`, a CAIP-10 address, must receive in full. The ledger fixes the fee only when it plans the
 * payout, but never above the signed maximum. The recipient gets what the fee does not use, so the maximum is close to the current fee.
 */
export async function maxFeeOnTop(action: Action, to: string, amount: bigint, quote: Quote): Promise<bigint> {
  const first = await quote(to, amount)
  const fixedFee = to.startsWith('icp:')
  if ((action === 'Open loan' || action === 'Open escrow') && !fixedFee) return BigInt(first.suggestedMaxFee) // The payout may be a day away.
  const fee = BigInt(first.fee)
  // On a UTXO chain, the larger amount may need another coin. Elsewhere, the ledger accepts no maximum below the usual fee.
  const second = BigInt((await (to.startsWith('bip122:') ? quote(to, amount + withMargin(fee)) : quote())).fee)
  const higher = second > fee ? second : fee
  return fixedFee ? higher : withMargin(higher)
}
