/** Verifies the account that a node names for a wallet. A node that invented a link would get the wallet's deposits. */
import { CofferError } from '../codes.js'
import { provenWallets } from './proof.js'

/** A link that a node has reported. */
interface Claim {
  /** The pinned genesis hash. */
  genesis: string
  wallet: string
  account: string
  /** Whether the account's ID derives from a loan of this wallet. Finding that out takes thousands of hashes. */
  isOwnLoan(): boolean
}

/** Whether any node proves the link. It throws if waiting cannot help: the account is a loan, or every node sends an invalid proof. */
export async function isCertified(
  { genesis, wallet, account, isOwnLoan }: Claim,
  nodes: readonly string[],
  fetchProof: (node: string) => Promise<{ proof: string }>,
): Promise<boolean> {
  let invalid = 0
  for (const node of nodes) {
    let wallets: string[] = []
    try {
      wallets = provenWallets(genesis, account, (await fetchProof(node)).proof)
    } catch (e) {
      if (!(e instanceof CofferError)) throw e
      if (e.code === 'PROOF_INVALID') invalid++
    }
    // A signed loan lists the wallet that opened it first. An unsigned loan lists its return address, which anybody can name.
    if ((wallets[0] === wallet && isOwnLoan()) || wallets.includes(`return/${wallet}`))
      throw new CofferError('PROOF_INVALID', "a node named a loan as this wallet's account: use another node")
    if (wallets.includes(wallet)) return true
  }
  if (invalid === nodes.length) throw new CofferError('PROOF_INVALID', "the proof of this wallet's link is invalid: use another node")
  return false
}
