/**
 * The testnet's controls: a wallet, a faucet, prices, and nodes to stop. They need the link that `coffer testnet`
 * printed. The page keeps its token for the tab and removes it from the URL. A real cluster has none of this.
 */
import { type Asset, type Coffer, type Signed, toUnits } from 'coffer-sdk'
import { isFurtherNetwork } from 'coffer-sdk/networks.ts'
import type { Wallet } from './types.ts'
import { pace } from './words.ts'

const kept = 'coffer.testnet'

export const testnet = $state({
  token: sessionStorage.getItem(kept) ?? '',
  /** The page's server has accepted the token. Any link can carry a token, so a shortcut that skips a safeguard needs this. */
  confirmed: false,
})

const given = /\?t=([0-9a-f]+)$/.exec(location.hash)?.[1]
if (given) {
  testnet.token = given
  sessionStorage.setItem(kept, given)
  history.replaceState(null, '', location.hash.replace(/\?.*$/, ''))
}

pace.quick = testnet.token !== ''

async function command<T>(path: string, body: object = {}): Promise<T> {
  const answer = await fetch(path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${testnet.token}` },
    body: JSON.stringify(body),
  })
  const out = await answer.json().catch(() => ({}))
  if (answer.ok) return out as T
  throw new Error((out as { detail?: string }).detail ?? `the testnet returned HTTP status ${answer.status}`)
}

/** The faucet knows a rollup's assets by their IDs, and all others by their symbols. */
export const faucet = ({ id, symbol, chain }: Pick<Asset, 'id' | 'symbol' | 'chain'>, address: string, amount: string) =>
  command<{ txid: string }>('/faucet', { asset: isFurtherNetwork(chain) ? id : symbol, address, amount })
export const setPrice = (asset: string, price: string) => command('/price', { asset, price })
export const stopNode = (node: string) => command('/stop', { node, kill: true })
export const startNode = (node: string) => command('/start', { node })

/** Returns one wallet for each key in the testnet's wallet.json. The command line uses the same accounts. */
export async function testWallets(): Promise<Wallet[]> {
  const { signers } = await command<{ signers: { signer: string; scheme: Signed['scheme'] }[] }>('/wallet')
  testnet.confirmed = signers.length > 0
  return signers.map(({ signer, scheme }) => ({
    name: 'Test wallet',
    signer,
    scheme,
    test: true,
    sign: (text: string) => command<Signed>('/sign', { text, by: signer }),
  }))
}

/** Sends test coins from the faucet to an address. */
export async function send(c: Coffer, pool: string, address: string, amount: string) {
  const asset = c.assets[pool]
  if (!asset || toUnits(amount, asset.decimals) === 0n) throw new Error('There is nothing to send.')
  await faucet(asset, address, amount)
}
