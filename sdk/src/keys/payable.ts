/** Confirms what a derived deposit address does not show: which token to send, and that the cluster watches the address. */
import type { components } from '../api.js'
import { CofferError } from '../codes.js'
import type { Asset } from '../coins.js'
import { certifiedRow, confirmedRead, nodesNeeded, retryMillis } from '../confirm.js'
import type { Coffer } from '../connection.js'
import { found, pause } from '../transport.js'

type Schemas = components['schemas']

/**
 * Fails unless the nodes confirm an asset that is not in the genesis. A wallet builds its transfer from the asset's token and decimals,
 * so one node could otherwise have it send another token or amount.
 */
export async function confirmAsset(c: Coffer, asset: Asset, account: string): Promise<void> {
  if (c.nodes.length === 1 || !c.link.unconfirmed.has(asset.id)) return
  const fields = ['id', 'symbol', 'decimals', 'chain', 'caip2', 'token'] as const
  const isListed = async (get: (path: string) => Promise<Schemas['Assets']>): Promise<boolean> =>
    (await get('/v1/assets')).assets.some(other => fields.every(name => (other[name] ?? '') === asset[name]))
  const { value } = await confirmedRead(c, `the description of the asset ${asset.id}`, isListed, { account })
  if (!value) throw new CofferError('NODES_DISAGREE', `the nodes describe the asset ${asset.id} differently`)
  c.link.unconfirmed.delete(asset.id)
}

/** How often a denied address is checked again. */
const maxDeniedTries = 5
/** How long a new account may take to get its proof: five times the interval of state roots after a request. */
const proofMillis = 10_000

/**
 * Fails unless the cluster watches an address that one node has reported. An address can be derived correctly and still be unwatched:
 * the account may never have been opened, or the cluster may not use Taproot. `pinned` means that every account has such an address.
 *
 * Confirmation by f + 1 nodes suffices. Without it, no node may deny the address, and a proof must show that the account exists.
 * Nodes that are down must not withhold a repayment address, so it needs a proof only to overrule a denial.
 */
export async function confirmWatched(
  c: Coffer,
  id: string,
  hasAddress: (account: Schemas['Account']) => boolean,
  { repayment = false, pinned = false } = {},
): Promise<void> {
  for (let tried = 1; c.nodes.length > 1; tried++) {
    const answers = new Map<string, boolean>()
    const confirms = async (get: (path: string) => Promise<Schemas['Account']>, node: string): Promise<true | undefined> => {
      const known = await found(get(`/v1/accounts/${id}`))
      answers.set(node, known !== undefined && hasAddress(known))
      return answers.get(node) || undefined
    }
    if (await confirmedRead(c, 'the deposit address', confirms, { account: id }).catch(() => undefined)) return
    const denials = [...answers.values()].filter(has => !has).length
    if (denials === 0) break
    // A proof may be older than the pruning of its account, so it only stands in for nodes that are down.
    if (repayment && pinned && denials < nodesNeeded(c) && answers.size < c.nodes.length && (await certifiedRow(c, id))) return
    if (tried === maxDeniedTries) throw new CofferError('NO_ANSWER', 'too few nodes confirmed the deposit address: try again in a moment')
    await pause(retryMillis)
  }
  if (repayment) return
  for (const until = Date.now() + proofMillis; !(await certifiedRow(c, id)); await pause(retryMillis))
    if (Date.now() > until) throw new CofferError('NO_ANSWER', 'no proof shows yet that this account exists: try again in a moment')
}
