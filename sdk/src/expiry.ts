/** How long a request's message stays valid. */

/** The usual validity is half of what the ledger allows by default, which leaves a margin for a late clock reading. */
export const lifetime = 5 * 60_000

/** The fields of /v1/cluster that decide the expiry. */
interface Limits {
  ledgerTime: string
  expireAfter?: string
  expireAfterOfSeveral?: string
  maxExpirySeconds?: number
}

/** The ledger's fixed limit for a P2WSH signer. */
const multisigMillis = 86_400_000
/** Bounds the limit that a node can claim, because it could hold back a signed message for that long. */
const maxClaimedMillis = 3_600_000

/** When a new message expires. An external signer, which a multisig is by default, gets the whole time that the ledger allows. */
export function expiryOf(cluster: Limits, signer: string, external?: boolean): Date {
  const multisig = /^bip122:[^:]+:(bc|tb|bcrt)1q[a-z0-9]{58}$/.test(signer)
  const claimed = Number(cluster.maxExpirySeconds) * 1000
  const longest = multisig ? multisigMillis : claimed > 0 ? Math.min(claimed, maxClaimedMillis) : lifetime
  const voidUntil = Date.parse((multisig ? cluster.expireAfterOfSeveral : cluster.expireAfter) ?? '') || 0
  return new Date(Math.max(Date.parse(cluster.ledgerTime) + ((external ?? multisig) ? longest : lifetime), voidUntil + 1000))
}
