import { payee } from '../address.js'
import { type Asset, type Coffer, CofferError } from '../index.js'
import { connecting, noAddress, step } from './errors.js'
import type { Found, Wallet } from './wallet.js'

/** Reports the wallets of one family, and again whenever they change. Call the result to stop. */
export type Discovery = (c: Coffer, chain: string, report: (found: Found[]) => void) => () => void

/** The calls of one wallet. Each result is undefined if the wallet shares no account with this page. */
export interface Connector {
  name: string
  icon?: unknown
  chain: string
  connect(): Promise<Wallet | undefined>
  resume(): Promise<Wallet | undefined>
  /** Calls `changed` when the account may have changed, with a function that reads it. Call the result to stop. */
  subscribe?(changed: (read: () => Promise<Wallet | undefined>) => void): () => void
  disconnect(): Promise<unknown>
}

/** Gives a connector the behavior that all wallets share. */
export function foundOf(connector: Connector): Found {
  const { name, icon, chain, subscribe } = connector
  const resume = (read: () => Promise<Wallet | undefined>): Promise<Wallet | undefined> =>
    step('NOT_CONNECTED', read).then(
      wallet => wallet && complete(wallet),
      () => undefined,
    )
  const complete = (wallet: Wallet): Wallet => ({
    ...wallet,
    // Many wallets cannot revoke a page's permission. The page forgets them all the same.
    disconnect: async () => void (await step('NO_ANSWER', connector.disconnect).catch(() => undefined)),
    ...(subscribe && {
      onChange(listener) {
        let signer: string | undefined = wallet.signer
        let newest = 0
        const stop = subscribe(async read => {
          const event = ++newest
          const next = await resume(read)
          if (event !== newest || next?.signer === signer) return
          signer = next?.signer
          listener(next)
        })
        return () => {
          newest++
          stop()
        }
      },
    }),
  })
  return {
    name,
    ...(typeof icon === 'string' && icon.trim().startsWith('data:image/') && { icon: icon.trim() }),
    chain,
    async connect() {
      const wallet = await connecting(connector.connect)
      if (!wallet) throw noAddress(chain)
      return complete(wallet)
    },
    resume: () => resume(connector.resume),
  }
}

/** Runs `look` now and every second, because wallets that only set a global variable may do so late and announce nothing. */
export function poll(look: () => void): () => void {
  look()
  const timer = setInterval(look, 1000)
  return () => clearInterval(timer)
}

export function requireChain(asset: Asset, chain: string): void {
  if (asset.caip2 !== chain) throw new CofferError('WRONG_NETWORK', `${asset.symbol} is on ${asset.caip2}, but the wallet is on ${chain}`)
}

/** Checks a transfer of at most `limit` base units, and returns the recipient's plain address. */
export function recipientOf(chain: string, asset: Asset, to: string, units: bigint, limit: bigint): string {
  requireChain(asset, chain)
  if (units <= 0n || units > limit) throw new CofferError('MALFORMED', `cannot send ${units} base units of ${asset.symbol}`)
  return payee(to, chain).slice(chain.length + 1)
}

export const accountChanged = (): CofferError =>
  new CofferError('NOT_CONNECTED', 'the wallet is locked or has switched to another account: connect it again')

/** What is left of a balance after a reserve for the network fee. */
export const after = (balance: bigint, reserve: bigint): bigint => (balance > reserve ? balance - reserve : 0n)
