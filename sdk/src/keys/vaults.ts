import { concatBytes, hexToBytes } from '@noble/hashes/utils.js'
import { base58 } from '@scure/base'
import { icpAccount, principalOf } from '../address.js'
import type { Pin } from '../index.js'
import { familyOf } from '../networks.js'
import { utxoNamed } from '../utxo.js'
import { childOf, ethereum, p2tr, p2wpkh } from './derive.js'

const roles: Record<string, string[]> = { eth: ['hot', 'gas'], sol: ['hot'], icp: ['hot'] }

/** Derives a chain's vault addresses from the pinned keys. Coins that are sent to a vault are credited to no account. */
export function deriveVaults(pin: Pin, name: string, caip2: string): { role: string; address: string }[] {
  const chain = familyOf(name, caip2)
  const scheme = chain === 'sol' || chain === 'icp' ? 'ed25519' : 'ecdsa'
  const master = (pin.rotated ?? pin).keys.find(key => key.scheme === scheme)
  if (!chain || !master) return []
  const utxo = utxoNamed(chain)
  const subaccount = new Uint8Array(32)
  // Unlike deposit addresses, vaults differ between EVM networks.
  const addresses = (role: string): string[] => {
    const pub = (of: string = scheme) =>
      childOf(of, master.key, hexToBytes(master.masterPub), { chain: name, role, subaccount, counter: 0n }).pub
    if (utxo) return [p2wpkh(caip2, pub()), p2tr(caip2, pub('bip340'))]
    if (chain === 'eth') return [ethereum(pub())]
    if (chain === 'sol') return [base58.encode(pub())]
    return [icpAccount(principalOf(concatBytes(hexToBytes('302a300506032b6570032100'), pub())), subaccount).address]
  }
  return (utxo?.vaults ?? roles[chain] ?? []).flatMap(role => addresses(role).map(address => ({ role, address })))
}
