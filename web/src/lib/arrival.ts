/**
 * Decides whether a node has seen a transfer. The transaction ID alone cannot tell: deposits of ETH have none, a wallet can replace a
 * transaction to speed it up, and a reload can lose the ID. So the amounts that arrived since the transfer began count too.
 */
import { type Asset, toUnits } from 'coffer-sdk'
import type { Schemas } from './types.ts'

export type Deposits = Pick<Schemas['Inflows'], 'inflows' | 'local'>

export interface Destination {
  account: string
  asset: Asset
  purpose: 'supply' | 'repay'
  address: string
}

/** What had reached the destination before a transfer began. */
export interface Baseline {
  /** The IDs of the attested deposits. */
  attested: string[]
  /** The base units that only the node had seen. Such deposits can change their ID before they are attested. */
  sighted: string
}

function arrivals({ inflows, local = [] }: Deposits, { asset, purpose, address }: Destination) {
  const units = (amount = '0') => toUnits(amount, asset.decimals)
  return {
    attested: inflows
      .filter(d => d.asset === asset.id && d.purpose === purpose)
      .map(d => ({ id: d.id, units: d.mergedInto ? 0n : units(d.amount) + units(d.fee) })),
    sighted: local
      .filter(d => d.asset === asset.id && d.address.toLowerCase() === address.toLowerCase())
      .map(d => ({ id: d.txid, units: units(d.amount) })),
  }
}

const total = (list: { units: bigint }[]) => list.reduce((sum, d) => sum + d.units, 0n)

export function baseline(deposits: Deposits, to: Destination): Baseline {
  const { attested, sighted } = arrivals(deposits, to)
  return { attested: attested.map(d => d.id), sighted: String(total(sighted)) }
}

export function hasArrived(deposits: Deposits, to: Destination, sent: { amount: string; txid?: string; before: Baseline }): boolean {
  const { attested, sighted } = arrivals(deposits, to)
  const since = [...attested.filter(d => !sent.before.attested.includes(d.id)), ...sighted]
  const txid = sent.txid?.toLowerCase()
  if (txid && since.some(d => d.id.toLowerCase().split(/[:/]/).includes(txid))) return true
  return total(since) >= BigInt(sent.before.sighted) + toUnits(sent.amount, to.asset.decimals)
}
