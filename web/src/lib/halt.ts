/** Which assets a halt affects. The cause of a halt is a node's free text, so it is never shown beside a loan. */
import type { Asset } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import type { Schemas } from './types.ts'

/** Nodes report a chain's halt for each of its assets. A token also stops with the coin that pays its network fees. */
export function isHalted(cluster: Schemas['Cluster'] | undefined, asset: Asset, all: Record<string, Asset>): boolean {
  const paysFees = (coin: Asset | undefined) => asset.chain !== 'icp' && coin?.chain === asset.chain && !coin.token
  return Boolean(cluster?.halted || cluster?.custody.some(row => row.halted && (row.asset === asset.id || paysFees(all[row.asset]))))
}

/** Deposits other than bitcoin and ether are credited only after their sweep, which a halt stops. */
export const needsSweep = (asset: Asset) => asset.token !== '' || !(asset.chain === 'btc' || isEvm(asset.caip2))
