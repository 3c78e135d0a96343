import { type Answer, type Coffer, read } from '../client.js'
import { CofferError } from '../codes.js'

/** The conditions of new escrow loans, as one node reports them. */
export type EscrowOffer = Omit<Answer<'/v1/escrows'>, 'escrows' | 'next'>

/** Returns undefined if the cluster does not offer escrow loans. */
export async function escrowOffer(c: Coffer): Promise<EscrowOffer | undefined> {
  try {
    const { escrows: _, next: __, ...offer } = await read(c, '/v1/escrows', { limit: 1 })
    return offer.offered ? offer : undefined
  } catch (e) {
    if (e instanceof CofferError && e.code === 'UNKNOWN_PATH') return undefined // The node runs an earlier release.
    throw e
  }
}
