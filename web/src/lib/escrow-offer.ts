import type { Coffer } from 'coffer-sdk'
import { type EscrowOffer, escrowOffer } from 'coffer-sdk/escrow/offer.ts'

const maxAgeMillis = 30_000
let last: { at: number; offer: EscrowOffer | undefined } | undefined

/** The conditions of escrow loans, if the cluster offers them. They rarely change, so pages share one reading. */
export async function offerOf(c: Coffer): Promise<EscrowOffer | undefined> {
  if (!last || Math.abs(Date.now() - last.at) > maxAgeMillis) last = { offer: await escrowOffer(c), at: Date.now() }
  return last.offer
}
