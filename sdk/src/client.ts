import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import type { components, paths } from './api.js'
import { decode, field, list, number, text } from './cbor.js'
import { CofferError } from './codes.js'
import { type Asset, hasValidNames, inCoins, namedPools } from './coins.js'
import type { Coffer, Link, Pin } from './connection.js'
import { accountOf, derivable, listed } from './lookup.js'
import { isFurtherNetwork } from './networks.js'
import { type PaymentStore, Payments } from './payment-record.js'
import { signerOn } from './signer.js'
import { escrowId } from './text.js'
import { Traffic } from './traffic.js'
import { ask, compare, fetchOnce, found, pinOf } from './transport.js'
import { Turns } from './turns.js'
import { canSign } from './utxo.js'

export type { Coffer, Pin } from './connection.js'
export * from './lookup.js'
export * from './transport.js'

type Schemas = components['schemas']

export interface ConnectOptions {
  /** Node URLs. Give several, so that the SDK can check them against each other and fail over. */
  nodes: readonly string[]
  /** Omit it on first use, when all nodes must respond and agree. Then save the `pin` of the result. */
  pin?: Pin
  /** Called when the pin has advanced after a key rotation. Store it, so that no node can lead you back to the old keys. */
  onNewKeys?: (pin: Pin) => void
  /** Keeps the record of payments, without which a restart can repeat one. By default, it is in memory. */
  payments?: PaymentStore
  signal?: AbortSignal
}

/** Verifies the nodes' cluster, and loads its assets and message format. */
export async function connect(options: ConnectOptions): Promise<Coffer> {
  const nodes = [...new Set(options.nodes.map(node => node.replace(/\/+$/, '')))] // A node must not confirm itself.
  if (nodes.length === 0) throw new CofferError('MALFORMED', 'connect needs at least one node URL, such as http://127.0.0.1:7001')
  const { signal } = options
  const link: Link = {
    vouched: new Map(),
    at: 0,
    seen: 0,
    payments: new Payments(options.payments),
    turns: new Turns(),
    traffic: new Traffic(),
    unconfirmed: new Set(),
    proven: new Map(),
    epoch: { number: 0, f: 0, proven: false },
    onNewKeys: options.onNewKeys,
  }
  let pin = options.pin
  if (!pin || pin.keys.length === 0) {
    const clusters = await Promise.all(nodes.map(node => fetchOnce<Schemas['Cluster']>(link, node, '/v1/cluster', { signal })))
    const met = clusters.map(pinOf)
    met.forEach((other, i) => {
      compare(pin ?? met[0]!, other, nodes[i]!)
      compare(other, met[0]!, nodes[0]!)
    })
    pin = met[0]!
  }
  const c = { nodes, pin: { ...pin }, grammar: { brand: '', pools: {} }, assets: {}, signers: [], link }
  return { ...c, ...(await genesis(c, signal)) }
}

/** Reads the brand, chains and assets from the genesis, which is verified against the pinned hash. */
async function genesis(c: Coffer, signal?: AbortSignal): Promise<Pick<Coffer, 'grammar' | 'assets' | 'signers'>> {
  const [answer, listed, cluster] = await Promise.all([
    ask<{ genesis: string }>(c, '/v1/genesis', { signal }),
    ask<Schemas['Assets']>(c, '/v1/assets', { signal }),
    ask<Schemas['Cluster']>(c, '/v1/cluster', { signal }),
  ])
  const bytes = hexToBytes(answer.genesis)
  const hash = bytesToHex(sha256(bytes))
  const g = decode(bytes)
  if (hash !== c.pin.genesis || c.pin.cluster !== `${text(field(g, 2))}/${hash.slice(0, 32)}`) {
    throw new CofferError('PIN_MISMATCH', 'a node returned a genesis that differs from the pinned one: do not use it')
  }
  const epoch = field(g, 5)
  c.link.epoch = { number: Number(number(field(epoch, 1))), f: Number(number(field(epoch, 3))), proven: false }
  const assets: Record<string, Asset> = {}
  const pools = new Set(list(field(g, 8)).map(pool => text(field(pool, 1))))
  const chains = new Map(list(field(g, 6)).map(chain => [text(field(chain, 1)), text(field(chain, 2))]))
  for (const a of list(field(g, 7))) {
    const [id, symbol, chain, token] = [1, 2, 4, 5].map(n => text(field(a, n))) as [string, string, string, string]
    const decimals = Number(number(field(a, 3)))
    assets[id] = { id, symbol, decimals, chain, caip2: chains.get(chain) ?? '', token, stable: field(a, 7) === true, pool: pools.has(id) }
  }
  // Assets added by vote are described by one node. That is safe for requests: a message states the symbol
  // and all decimals, so a false description causes a rejection and never another amount, and addresses come
  // from the pinned keys. Transfers need more: see `confirmAsset`.
  for (const { id, symbol, decimals, chain, caip2, token = '', pool, stable } of listed.assets.filter(hasValidNames)) {
    if (!assets[id]) c.link.unconfirmed.add(id)
    assets[id] ??= { id, symbol, decimals, chain, caip2, token, stable: stable === true, pool }
  }
  const spelled = Object.values(assets).filter(a => a.pool)
  // A wallet is placed on the first chain of its format, which decides its account. No node may put another before a pinned one.
  // Further EVM networks come last, so that a wallet keeps its account when one is listed. The genesis orders them, not the pin.
  const pinned = Object.entries(c.pin.chains)
  const walletChains = list(field(g, 10)).map(text)
  c.link.known = [...Object.values(c.pin.chains), ...walletChains].filter(canSign)
  const named = cluster.chains.map(({ name, caip2 }): [string, string] => [name, caip2])
  const fixed = (all: [string, string][]): string[] => all.flatMap(([name, caip2]) => (isFurtherNetwork(name) ? [] : [caip2]))
  const further = [...chains, ...pinned, ...named].map(([, caip2]) => caip2)
  return {
    assets,
    signers: [...new Set([...fixed(pinned), ...walletChains, ...fixed(named), ...further])].filter(canSign),
    grammar: {
      brand: text(field(g, 3)),
      pools: Object.fromEntries(spelled.map(a => [a.id, { symbol: a.symbol, decimals: a.decimals, chain: a.caip2 }])),
    },
  }
}

type Gets = {
  [P in keyof paths]: paths[P] extends { get: { responses: { 200: { content: { 'application/json': unknown } } } } } ? P : never
}[keyof paths]
type Get<P extends Gets> = paths[P] extends { get: infer G } ? G : never
export type Answer<P extends Gets> = Get<P> extends { responses: { 200: { content: { 'application/json': infer R } } } } ? R : never
type Part<G, K extends string> = G extends { parameters: { [k in K]?: infer Q } }
  ? [Q] extends [undefined]
    ? object
    : NonNullable<Q>
  : object
export type Params<P extends Gets> = Part<Get<P>, 'path'> & Part<Get<P>, 'query'>

/**
 * Reads any API route, typed by its path: `read(c, "/v1/outflows/{id}", { id: 17 })`. Amounts, USD values and rates are
 * returned as decimal strings: in whole coins, in dollars and as fractions.
 */
export async function read<P extends Gets>(c: Coffer, path: P, params?: Params<P>, signal?: AbortSignal): Promise<Answer<P>> {
  const query = new URLSearchParams()
  let at: string = path
  for (const [name, value] of Object.entries({ minIndex: c.link.seen || undefined, ...params })) {
    if (value === undefined) continue
    if (at.includes(`{${name}}`)) at = at.replace(`{${name}}`, encodeURIComponent(String(value)))
    else query.set(name, String(value))
  }
  const url = query.size > 0 ? `${at}?${query}` : at
  // Callers derive deposit addresses from an account's ID, so a node must not be able to replace it.
  const id = /^\/v1\/accounts\/([0-9a-f]{32})$/.exec(at.toLowerCase())?.[1]
  const get = (): Promise<Answer<P>> => ask(c, url, { signal, id, convert: answer => inCoins(c.assets, answer) })
  // Callers that share a call each get their own copy of the result.
  const answer = signal ? await get() : structuredClone(await c.link.traffic.share(`${c.nodes.join()} ${url}`, get))
  // Nodes also accept a wallet's address in place of the ID.
  if (path === '/v1/accounts/{id}' && !id) {
    const { confirmNamed } = await import('./keys/linked.js')
    await confirmNamed(c, String(Object(params).id), Object(answer).id, wallet => findAccount(c, wallet, signal))
  }
  return answer
}

export type Pool = Schemas['Pool'] & { stable: boolean }

/** Returns the listed assets with their prices. */
export async function assets(c: Coffer): Promise<(Asset & { price: Schemas['Price'] | null })[]> {
  const priced = (await read(c, '/v1/assets')).assets
  return Object.values(c.assets).map(a => ({ ...a, price: priced.find(p => p.id === a.id)?.price ?? null }))
}

/** Returns all pools with their rates, liquidity, limits, prices and fees. */
export async function pools(c: Coffer): Promise<Pool[]> {
  return namedPools(c.assets, (await read(c, '/v1/pools')).pools)
}

/** Returns positions, health and the next nonce. Its `addresses` are unverified, so use `depositAddress` to pay. */
export function account(c: Coffer, id: string): Promise<Answer<'/v1/accounts/{id}'>> {
  return read(c, '/v1/accounts/{id}', { id })
}

/** The accounts of one wallet, by ID. */
export interface WalletAccounts {
  /** The account that the wallet opened, followed by the one that it is linked to. It may have either, both or none. */
  accounts: string[]
  /** Its simple loans, in the order of their nonces. */
  loans: string[]
  /** Its escrow loans, in the order of their nonces. It is absent if there are none. */
  escrows?: string[]
}

/**
 * Looks up a wallet's accounts. The IDs of its own account and loans are checked by deriving them. A link needs a certified proof,
 * for which a new link waits a few seconds. If several nodes are configured, f + 1 of them must also confirm that the link is current.
 */
export async function accountsOf(c: Coffer, signer: string, signal?: AbortSignal): Promise<WalletAccounts> {
  const wallet = signerOn(c.signers, signer)
  const { accounts, loans, escrows } = await listed(c, wallet, path => ask(c, path, { signal }))
  return {
    accounts: await verifiedAccounts(c, wallet, accounts, signal),
    loans: derivable(c, wallet, loans),
    ...(escrows.length > 0 && { escrows: derivable(c, wallet, escrows, escrowId) }),
  }
}

/** Verifies the accounts that one node has listed. That needs much code, which is loaded only for a linked wallet. */
async function verifiedAccounts(c: Coffer, wallet: string, accounts: string[], signal?: AbortSignal): Promise<string[]> {
  if (accounts.every(id => id === accountOf(c, wallet))) return accounts
  return (await import('./keys/linked.js')).verifyLink(c, wallet, accounts, signal)
}

/** The account for which a wallet signs: the one that it opened, else the one that it is linked to, else the one that it would open. */
export async function findAccount(c: Coffer, signer: string, signal?: AbortSignal): Promise<string> {
  const wallet = signerOn(c.signers, signer)
  const own = accountOf(c, wallet)
  const { accounts } = await listed(c, wallet, path => ask(c, path, { signal }))
  return accounts.includes(own) ? own : ((await verifiedAccounts(c, wallet, accounts, signal))[0] ?? own)
}

/** How many accounts are read at once. */
const readsAtOnce = 20

/** The simple loans of a wallet, in the order of their nonces. The ledger forgets a loan some time after it ends. */
export async function loansOf(c: Coffer, signer: string): Promise<Answer<'/v1/accounts/{id}'>[]> {
  const wallet = signerOn(c.signers, signer)
  const list = await listed(c, wallet, path => ask(c, path))
  const ids = derivable(c, wallet, list.loans)
  const loans = []
  for (let i = 0; i < ids.length; i += readsAtOnce)
    loans.push(...(await Promise.all(ids.slice(i, i + readsAtOnce).map(id => found(account(c, id))))))
  return loans.filter(a => a !== undefined)
}

/** Returns what became of an account's collateral and debt: interest, liquidations, sales and write-offs. */
export function summary(c: Coffer, id: string): Promise<Answer<'/v1/accounts/{id}/summary'>> {
  return read(c, '/v1/accounts/{id}/summary', { id })
}

/** Returns the progress of an account's deposits, payouts and requests, newest first. */
export function activities(
  c: Coffer,
  id: string,
  page: { cursor?: string; limit?: number } = {},
): Promise<Answer<'/v1/accounts/{id}/activities'>> {
  return read(c, '/v1/accounts/{id}/activities', { id, ...page })
}

/**
 * An account's movements as a CSV file for people and tax tools: signed whole coins that add up to its balances, and values in USD.
 * It begins with a `missing-history` row for each period that the node lacks, whose note is start/end.
 *
 * `from` and `to` limit it to a period, with its opening balances and its interest. Each is a year, month or day in UTC, such as
 * `'2024'` or `'2024-03-31'`, and both are included. A `Date` is an instant, so the period ends just before it. If no node's history
 * covers the period, the error is UNAVAILABLE.
 */
export function statement(
  c: Coffer,
  id: string,
  options: AbortSignal | { from?: string | Date | undefined; to?: string | Date | undefined; signal?: AbortSignal | undefined } = {},
): Promise<string> {
  const { from, to, signal } = 'aborted' in options ? { from: undefined, to: undefined, signal: options } : options
  const query = new URLSearchParams({ minIndex: String(c.link.seen) })
  for (const [name, date] of Object.entries({ from, to })) if (date) query.set(name, date instanceof Date ? date.toISOString() : date)
  return ask(c, `/v1/accounts/${encodeURIComponent(id)}/statement?${query}`, { signal, patience: 60_000, csv: true })
}

/** Explains what a payout is waiting for, or why a request was rejected. */
export function why(c: Coffer, of: { outflow: number }): Promise<Answer<'/v1/outflows/{id}/why'>>
export function why(c: Coffer, of: { request: string }): Promise<Answer<'/v1/requests/{id}/why'>>
export function why(c: Coffer, of: { outflow: number } | { request: string }): Promise<unknown> {
  return 'outflow' in of ? read(c, '/v1/outflows/{id}/why', { id: of.outflow }) : read(c, '/v1/requests/{id}/why', { id: of.request })
}
