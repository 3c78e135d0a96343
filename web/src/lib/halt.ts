/** Which assets a halt affects. The cause of a halt is a node's free text, so it is never shown beside a loan. */

import type { Asset, Pool } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { utxoNamed } from 'coffer-sdk/utxo.ts'

/** Whether the cluster, the pool's asset or its chain is halted. Withdrawals have the same code if a vote has stopped only them. */
export const isHalted = (pool: Pool) => pool.blocks.some(block => block.operation === 'borrow' && block.code === 'HALTED')

/** Deposits other than ether and the coins of UTXO chains are credited only after their sweep, which a halt stops. */
export const needsSweep = (asset: Asset) => asset.token !== '' || !(utxoNamed(asset.chain) || isEvm(asset.caip2))
