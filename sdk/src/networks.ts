import { utxoNamed, utxoOf } from './utxo.js'

/** The CAIP-2 namespaces of the chains that have fixed names, besides the UTXO chains. Every other listed chain is a further EVM network. */
const namespaces = new Map([
  ['eth', 'eip155'],
  ['sol', 'solana'],
  ['icp', 'icp'],
])

/** Whether a listed chain is an EVM network other than Ethereum. */
export const isFurtherNetwork = (name: string): boolean => !namespaces.has(name) && !utxoNamed(name)

/** Whether a CAIP-2 or CAIP-10 ID belongs to Ethereum or a further EVM network. */
export const isEvm = (id: string): boolean => id.startsWith('eip155:')

/** The chain name from which accounts' addresses are derived. It is undefined if the name and the CAIP-2 ID do not fit together. */
export function familyOf(name: string, caip2: string): string | undefined {
  if (utxoNamed(name)) return utxoOf(caip2)?.name === name ? name : undefined
  const family = isFurtherNetwork(name) ? 'eth' : name
  return caip2.startsWith(`${namespaces.get(family)}:`) ? family : undefined
}

/** An account's addresses on every chain. The API lists those on further networks and on Litecoin apart. */
export const allAddresses = <T>(account: { [list in 'addresses' | 'networkAddresses' | 'chainAddresses']?: T[] | null }): T[] => [
  ...(account.addresses ?? []),
  ...(account.networkAddresses ?? []),
  ...(account.chainAddresses ?? []),
]
