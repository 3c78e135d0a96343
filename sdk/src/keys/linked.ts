/** Verifies the account that a node names for a wallet. A node that invented a link would get the wallet's deposits. */

import { CofferError } from '../codes.js'
import { askProofs, confirmedRead, nodesNeeded, retryMillis } from '../confirm.js'
import type { Coffer } from '../connection.js'
import { accountOf, derivable, listed } from '../lookup.js'
import { signerOn } from '../signer.js'
import { escrowId, loanId } from '../text.js'
import { pause } from '../transport.js'

/** The members certify the accounts at least once a minute, so a new link has a proof within this time. */
const certifiedWithinMillis = 90_000

/**
 * Returns the wallet's own account if it is open, followed by the one that it is linked to. `claimed` is one node's list of them.
 * A certified proof shows that the wallet agreed to the link. It has no date, so the nodes must also confirm that the link is current.
 */
export async function verifyLink(c: Coffer, wallet: string, claimed: string[], signal?: AbortSignal): Promise<string[]> {
  const own = accountOf(c, wallet)
  // The own account is part of the fact, because hiding it makes the linked one the default.
  const factOf = (ids: string[]) => ({ opened: ids.filter(id => id === own), linked: ids.find(id => id !== own) })
  const read = async (get: (path: string) => Promise<unknown>) => factOf((await listed(c, wallet, get)).accounts)
  let fact = factOf(claimed)
  for (const until = Date.now() + certifiedWithinMillis; ; ) {
    if (c.nodes.length > 1) fact = (await confirmedRead(c, "this wallet's accounts", read, { account: fact.linked, signal })).value
    const { opened, linked } = fact
    if (!linked) return opened
    const needed = nodesNeeded(c)
    if (await isCertified(c, wallet, linked, signal)) {
      if (nodesNeeded(c) <= needed) return [...opened, linked]
      continue // The proof has shown a larger committee, so more nodes must confirm the link.
    }
    if (Date.now() > until) throw new CofferError('LINK_UNPROVEN', undefined, { retryable: true })
    await pause(retryMillis, signal)
  }
}

/** Fails unless `id` is the account that `named` stands for, which is a wallet's address or another spelling of the ID. */
export async function confirmNamed(c: Coffer, named: string, id: string, find: (wallet: string) => Promise<string>): Promise<void> {
  if (named.toLowerCase().replace(/0x|\W/g, '') === id) return
  const wallet = signerOn(c.signers, named)
  const [namespace, , address] = wallet.split(':')
  // A node looks for a plain address on every chain of its format.
  const chains = named.includes(':') ? [] : (c.link.known ?? []).filter(chain => chain.startsWith(`${namespace}:`))
  for (const candidate of new Set([wallet, ...chains.map(chain => `${chain}:${address}`)])) if (id === (await find(candidate))) return
  throw new CofferError('INVALID_ANSWER')
}

/** Whether a proof shows the link. It throws if waiting cannot help: the account is a loan, or every node sends an invalid proof. */
async function isCertified(c: Coffer, wallet: string, account: string, signal?: AbortSignal): Promise<boolean> {
  if (c.link.proven.get(wallet) === account) return true
  const { row, invalid } = await askProofs(c, account, signal)
  if (invalid === c.nodes.length) throw new CofferError('PROOF_INVALID', "the proof of this wallet's link is invalid: use another node")
  const wallets = row?.wallets ?? []
  // A signed loan lists the wallet that opened it first. An unsigned loan lists its return address, which anybody can name.
  const isOwnLoan = wallets[0] === wallet && [loanId, escrowId].some(idOf => derivable(c, wallet, [account], idOf).length > 0)
  if (isOwnLoan || wallets.includes(`return/${wallet}`))
    throw new CofferError('PROOF_INVALID', "a node named a loan as this wallet's account: use another node")
  if (!wallets.includes(wallet)) return false
  c.link.proven.set(wallet, account)
  return true
}
