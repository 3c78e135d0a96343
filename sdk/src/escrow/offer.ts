import { toDecimal } from '../amount.js'
import { type Answer, type Coffer, read } from '../client.js'
import { CofferError } from '../codes.js'
import { collectionFee, minCoinSats } from './figures.js'

/** The conditions of new escrow loans, as one node reports them. */
export type EscrowOffer = Omit<Answer<'/v1/escrows'>, 'escrows' | 'next'>

/** Computes the amounts from the conditions, because only the conditions are later compared with the loan's terms. */
function checked(offer: EscrowOffer): EscrowOffer {
  const { quorum, feeRate, liquidationThresholdBps, liquidationBonusBps, rateLimitBps, guardians, byPool = [] } = offer
  if (
    ![quorum, feeRate, liquidationThresholdBps, liquidationBonusBps, rateLimitBps].every(Number.isSafeInteger) ||
    !Array.isArray(guardians) ||
    !Array.isArray(byPool) ||
    !byPool.every(p => p && Number.isSafeInteger(p.fixedRateBps ?? 0))
  )
    throw new CofferError('INVALID_ANSWER', 'a node returned invalid conditions for escrow loans')
  return { ...offer, feeReserve: toDecimal(BigInt(collectionFee(offer, 1)), 8), minCoin: toDecimal(BigInt(minCoinSats), 8) }
}

/** Returns undefined if the cluster does not offer escrow loans. */
export async function escrowOffer(c: Coffer): Promise<EscrowOffer | undefined> {
  try {
    const { escrows: _, next: __, ...offer } = await read(c, '/v1/escrows', { limit: 1 })
    return offer.offered ? checked(offer) : undefined
  } catch (e) {
    // The conditions are checked after the read, so it is the retry that reaches the next node.
    if (e instanceof CofferError && e.code === 'INVALID_ANSWER') c.link.at = (c.link.at + 1) % c.nodes.length
    throw e
  }
}
