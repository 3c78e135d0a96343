import { type Coffer, CofferError, read } from '../index.js'
import { type Proven, verifyProof } from './proof.js'

/** Fetches and verifies the proof that an account is included in the cluster's liabilities. */
export async function proof(c: Coffer, account: string): Promise<Proven> {
  const { proof: hex } = await read(c, '/v1/accounts/{id}/proof', { id: account })
  const shown = verifyProof(c.pin.genesis, hex)
  if (shown.account !== account) throw new CofferError('PROOF_INVALID', 'the proof is for a different account')
  return shown
}
