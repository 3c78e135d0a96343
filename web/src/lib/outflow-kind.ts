/** The kinds of outflows that move coins between the cluster's own addresses. */
const internal = new Map([
  ['sweep', 'A deposit moves to the vault.'],
  ['gas', 'A deposit address is funded for its network fee.'],
  ['recoup', 'The Bitcoin float is refilled.'],
  ['merge', 'A vault’s coins are consolidated.'],
  ['move', 'Coins move to new keys.'],
])

/** What an internal transfer does. It is undefined for a payout. */
export const internalPurpose = (o: { kind: string }) => internal.get(o.kind)

export const outflowName = (o: { kind: string }) => (internal.has(o.kind) ? 'Internal transfer' : 'Payout')
