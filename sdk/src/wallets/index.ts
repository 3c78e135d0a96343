import type { Coffer } from '../index.js'
import { bitcoin } from './bitcoin.js'
import { ethereum } from './ethereum.js'
import { icp } from './icp.js'
import { solana } from './solana.js'
import type { Found } from './wallet.js'

export { paste } from './paste.js'
export { asked, type Found, type Wallet, walletOf } from './wallet.js'

/** The browser's wallets whose addresses may sign here. It waits a moment, since wallets announce themselves. */
export async function findWallets(c: Coffer): Promise<Found[]> {
  const on = (namespace: string): string | undefined => c.signers.find(chain => chain.startsWith(`${namespace}:`))
  const found = Promise.all(
    [[on('eip155'), ethereum] as const, [on('bip122'), bitcoin] as const, [on('solana'), solana] as const, [on('icp'), icp] as const].map(
      ([chain, find]) => (chain ? find(chain) : []),
    ),
  )
  return (await found).flat()
}
