import { clock } from './format.ts'
import type { Schemas } from './types.ts'
import { refusal } from './words.ts'

/** The banner below the header, for conditions that affect all users. It stands above addresses, so it repeats no text of a node. */
export function standstill(c: Schemas['Cluster']): { text: string; risk?: boolean } | undefined {
  if (c.halted) return { text: 'Payouts are halted. You can still repay. The Committee page shows the reason.', risk: true }
  if (c.keys.length === 0) return { text: refusal('NO_KEYS') }
  if (c.paused) return { text: `Payouts are paused until ${clock(c.paused.until)}. You can still repay.` }
  if (c.catchingUp) return { text: 'The cluster is catching up after an outage. Requests are delayed briefly.' }
  if (c.signingDelayedSince) return { text: 'Payouts are delayed because signing is being retried. You can still deposit and repay.' }
  if (c.borrowDisabled) return { text: refusal('BORROW_DISABLED') }
  return undefined
}
