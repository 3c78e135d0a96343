/** Derives the IDs of a wallet's accounts, and reads what one node lists for the wallet. */
import type { Coffer } from './connection.js'
import { signerOn } from './signer.js'
import { accountId, loanId } from './text.js'

/** Computes the ID of a wallet's own account, even if it is not open. The signer is a plain address or CAIP-10. */
export function accountOf(c: Coffer, signer: string): string {
  return accountId(c.pin.cluster, signerOn(c.signers, signer))
}

/** What one node lists for a wallet. */
interface Listed {
  accounts: string[]
  loans: string[]
  escrows: string[]
}

const accountIds = (ids: unknown): string[] =>
  Array.isArray(ids) ? [...new Set(ids.filter(id => typeof id === 'string' && /^[0-9a-f]{32}$/.test(id)))] : []

/** Asks for a wallet's accounts through `get`, which reads one path. */
export async function listed(c: Coffer, signer: string, get: (path: string) => Promise<unknown>): Promise<Listed> {
  const list = (await get(`/v1/wallets/${encodeURIComponent(signer)}?minIndex=${c.link.seen}`)) as Listed
  return { accounts: accountIds(list.accounts), loans: accountIds(list.loans), escrows: accountIds(list.escrows) }
}

/** The most nonces among which a node looks for a wallet's loans. */
export const maxLoanNonce = 8192

/** Returns the IDs that belong to the wallet's loans, in the order of their nonces. */
export function derivable(c: Coffer, wallet: string, ids: string[], idOf = loanId): string[] {
  const unchecked = new Set(ids)
  const derived: string[] = []
  for (let nonce = 0; nonce < maxLoanNonce && unchecked.size > 0; nonce++) {
    const id = idOf(c.pin.cluster, wallet, BigInt(nonce))
    if (unchecked.delete(id)) derived.push(id)
  }
  return derived
}
