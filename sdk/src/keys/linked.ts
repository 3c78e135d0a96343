/** Verifies the account that a node names for a wallet. A node that invented a link would get the wallet's deposits. */
import { CofferError } from '../codes.js'
import { signerOn } from '../signer.js'
import { accountId } from '../text.js'
import { provenRow } from './proof.js'

/** A link that a node has reported. */
interface Claim {
  wallet: string
  account: string
  /** Whether the node also listed the wallet's own account. */
  hasOwn: boolean
  /** Whether the account's ID derives from a loan of this wallet. Finding that out takes thousands of hashes. */
  isOwnLoan(): boolean
}

/** The parts of a connection that the check uses. */
interface Connection {
  nodes: readonly string[]
  pin: { cluster: string; genesis: string }
  signers: readonly string[]
  link: { proven: Map<string, string>; known?: string[] }
}

interface Calls {
  /** The wallet's accounts according to each node that responds. */
  lists(): Promise<{ accounts: string[] }[]>
  get<T>(node: string, path: string): Promise<T>
  pause(millis: number): Promise<void>
}

/** The members certify the accounts once a minute, so a new link has a proof within this time. */
const certifiedWithinMillis = 90_000
const retryMillis = 3000

/** A certified proof shows that the wallet agreed to the link. It has no date, so the nodes must also agree that the link still exists. */
export async function verifyLink(c: Connection, claim: Claim, calls: Calls): Promise<void> {
  for (const until = Date.now() + certifiedWithinMillis; ; await calls.pause(retryMillis)) {
    if (c.nodes.length > 1) await requireAgreement(c, claim, calls)
    if (c.link.proven.get(claim.wallet) === claim.account || (await isCertified(c, claim, calls))) break
    if (Date.now() > until) throw new CofferError('LINK_UNPROVEN', undefined, { retryable: true })
  }
  c.link.proven.set(claim.wallet, claim.account)
}

/** Fails unless `id` is the account that `named` stands for, which is a wallet's address or another spelling of the ID. */
export async function confirmNamed(c: Connection, named: string, id: string, find: (wallet: string) => Promise<string>): Promise<void> {
  if (named.toLowerCase().replace(/0x|\W/g, '') === id) return
  const wallet = signerOn(c.signers, named)
  const [namespace, , address] = wallet.split(':')
  // A node looks for a plain address on every chain of its format.
  const chains = named.includes(':') ? [] : (c.link.known ?? []).filter(chain => chain.startsWith(`${namespace}:`))
  for (const candidate of new Set([wallet, ...chains.map(chain => `${chain}:${address}`)])) if (id === (await find(candidate))) return
  throw new CofferError('INVALID_ANSWER')
}

/** The nodes must also agree on whether the wallet has its own account, because hiding that one makes the linked one the default. */
async function requireAgreement({ pin }: Connection, { wallet, account, hasOwn }: Claim, calls: Calls): Promise<void> {
  const own = accountId(pin.cluster, wallet)
  const lists = await calls.lists()
  if (lists.some(({ accounts }) => !accounts.includes(account) || accounts.includes(own) !== hasOwn))
    throw new CofferError('NODES_DISAGREE', "the nodes disagree on this wallet's accounts: try again in a moment")
  if (lists.length < 2) throw new CofferError('NO_ANSWER', 'no second node confirmed the account that this wallet is linked to')
}

/** Whether any node proves the link. It throws if waiting cannot help: the account is a loan, or every node sends an invalid proof. */
async function isCertified({ nodes, pin }: Connection, { wallet, account, isOwnLoan }: Claim, calls: Calls): Promise<boolean> {
  let invalid = 0
  for (const node of nodes) {
    let wallets: string[] = []
    try {
      const { proof } = await calls.get<{ proof: string }>(node, `/v1/accounts/${account}/proof`)
      wallets = provenRow(pin.genesis, account, proof).wallets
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
