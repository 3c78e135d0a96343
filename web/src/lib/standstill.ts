import { clock } from './format.ts'
import type { Schemas } from './types.ts'
import { chainName, listing, refusal } from './words.ts'

/** Where too few members can sign: " on Bitcoin", or '' for all networks. The names come from the listed assets, and not from the node. */
export function unsignedOn(chains: Schemas['Chain'][]): string | undefined {
  const stopped = chains.filter(chain => (chain.spareSigners ?? 0) < 0)
  if (stopped.length === 0) return undefined
  const names = stopped.filter(chain => listing.assets.some(a => a.chain === chain.name)).map(chain => chainName(chain.name))
  return stopped.length === chains.length || names.length === 0 ? '' : ` on ${new Intl.ListFormat('en-US').format(names)}`
}

/** The banner below the header, for conditions that affect all users. It stands above addresses, so it repeats no text of a node. */
export function standstill(c: Schemas['Cluster']): { text: string; risk?: boolean } | undefined {
  if (c.halted) return { text: 'Payouts are halted. You can still repay.', risk: true }
  if (c.keys.length === 0) return { text: refusal('NO_KEYS') }
  if (c.paused) return { text: `Payouts are paused until ${clock(c.paused.until)}. You can still repay.` }
  if (c.catchingUp) return { text: 'The cluster is catching up after an outage. Requests are delayed briefly.' }
  const unsigned = unsignedOn(c.chains)
  if (unsigned !== undefined) return { text: `Payouts${unsigned} are delayed because too few nodes can sign. You can still repay.` }
  if (c.signingDelayedSince) return { text: 'Payouts are delayed because signing is being retried. You can still deposit and repay.' }
  if (c.borrowDisabled) return { text: refusal('BORROW_DISABLED') }
  return undefined
}
