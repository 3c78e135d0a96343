import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Asset, CofferError, connect } from '../src/index.js'
import { cancelled, type Found, type Wallet, watchWallets } from '../src/wallets/index.js'
import { Cluster } from './mock.js'

/** Gives the test a browser window of its own, with these global variables. */
export function openWindow(globals: object = {}): void {
  const stored = new Map<string, string>()
  const localStorage = {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
    removeItem: (key: string) => stored.delete(key),
  }
  Object.assign(globalThis, { window: Object.assign(new EventTarget(), { localStorage }, globals) })
}

export const assetOn = (caip2: string, id: string, decimals: number, token = ''): Asset => ({
  id,
  symbol: id.toUpperCase(),
  decimals,
  chain: id,
  caip2,
  token,
  stable: false,
  pool: true,
})

export interface Page {
  /** Every list of wallets that was reported. */
  lists: Found[][]
  /** Resolves once a wallet is listed. */
  find(name: string): Promise<Found>
  /** The paths that the page has requested from the node since it opened. */
  requested: string[]
}

/** Watches the wallets of the assets' chain. The node gives the answers by path, and knows no other paths. */
export async function openPage(t: TestContext, assets: [Asset, ...Asset[]], answers: Record<string, object> = {}): Promise<Page> {
  const node = await new Cluster().add(t)
  const c = await connect({ nodes: [node.url] })
  const requested: string[] = []
  node.lie = (path, _, to) => {
    requested.push(path)
    to.statusCode = answers[path] ? 200 : 404
    to.end(JSON.stringify(answers[path] ?? { code: 'UNKNOWN_PATH', retryable: false }))
    return true
  }
  const lists: Found[][] = []
  let wake = (): void => undefined
  const listed = { ...c, signers: assets.map(a => a.caip2), assets: Object.fromEntries(assets.map(a => [a.id, a])) }
  t.after(
    watchWallets(listed, found => {
      lists.push(found)
      wake()
    }),
  )
  const find = async (name: string): Promise<Found> => {
    for (;;) {
      const found = lists.at(-1)?.find(f => f.name === name)
      if (found) return found
      await new Promise<void>(resolve => {
        wake = resolve
      })
    }
  }
  return { lists, find, requested }
}

export const messageFor = (wallet: Wallet): string => `Coffer\nSigner: ${wallet.signer}\nNonce: 0`

/** The wallet's next change of account. */
export const nextChange = (wallet: Wallet): Promise<Wallet | undefined> =>
  new Promise(resolve => {
    const stop = wallet.onChange!(next => {
      stop()
      resolve(next)
    })
  })

/** Expects `connect` to fail with a code and a reason. The codes in the tests are those that release 0.3.0 gave in the same case. */
export const connectFails = (found: Found, code: string, reason: CofferError['reason']): Promise<void> =>
  assert.rejects(found.connect(), { name: 'CofferError', code, reason })

export const fails = (call: Promise<unknown>, code: string, byUser = false): Promise<void> =>
  assert.rejects(call, e => {
    assert.ok(e instanceof CofferError, String(e))
    assert.deepEqual([e.code, cancelled(e)], [code, byUser], e.message)
    return true
  })
