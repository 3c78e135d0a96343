import type { Coffer } from '../index.js'
import { canSign } from '../utxo.js'
import type { Discovery } from './connector.js'
import type { Found } from './wallet.js'

export { cancelled } from './errors.js'
export { walletLinks } from './links.js'
export { paste } from './paste.js'
export { type TypedData, typedData } from './typed-data.js'
export { asked, type Balance, type EscrowSigner, type Found, type Wallet, walletOf } from './wallet.js'

/** The families of wallets by CAIP-2 namespace. Each is loaded only if the cluster accepts its signatures. */
const families: Record<string, (c: Coffer, chain: string) => Promise<Discovery>> = {
  eip155: async () => (await import('./ethereum.js')).ethereum,
  bip122: async () => (await import('./bitcoin.js')).bitcoin,
  solana: async () => (await import('./solana.js')).solana,
  icp: async (c, chain) => fixed((await import('./icp.js')).icp, c, chain),
}

/** The discovery of a family whose list of wallets does not change. */
async function fixed(find: (chain: string, c: Coffer) => Promise<Found[]>, c: Coffer, chain: string): Promise<Discovery> {
  const found = await find(chain, c)
  return (_c, _chain, report) => {
    report(found)
    return () => undefined
  }
}

/**
 * Reports the browser's wallets whose addresses may sign here: first those that are present, which may be none, and then the whole list
 * again whenever it changes. A wallet stays the same object. Call the result to stop.
 */
export function watchWallets(c: Coffer, listener: (found: Found[]) => void): () => void {
  const lists: Found[][] = []
  const stops: (() => void)[] = []
  let state: 'loading' | 'watching' | 'stopped' = 'loading'
  let reported: Found[] | undefined
  const report = (): void => {
    const found = lists.flat().filter((f, i, all) => all.findIndex(other => other.name === f.name && other.chain === f.chain) === i)
    if (state !== 'watching' || (found.length === reported?.length && found.every((f, i) => f === reported?.[i]))) return
    reported = found
    listener([...found])
  }
  const started = Object.entries(families).map(async ([namespace, load], i) => {
    const chain = c.signers.find(signer => signer.startsWith(`${namespace}:`) && canSign(signer))
    if (!chain) return
    const discover = await load(c, chain)
    if (state === 'stopped') return
    stops.push(
      discover(c, chain, found => {
        lists[i] = found
        report()
      }),
    )
  })
  // A family that fails to load must not hide the others.
  void Promise.allSettled(started).then(() => {
    if (state === 'loading') state = 'watching'
    report()
  })
  return () => {
    state = 'stopped'
    for (const stop of stops.splice(0)) stop()
  }
}

/** The browser's wallets whose addresses may sign here. It waits a moment, since wallets announce themselves. */
export function findWallets(c: Coffer): Promise<Found[]> {
  return new Promise(resolve => {
    let newest: Found[] | undefined
    const stop = watchWallets(c, found => {
      if (!newest)
        setTimeout(() => {
          stop()
          resolve(newest ?? [])
        }, 100)
      newest = found
    })
  })
}
