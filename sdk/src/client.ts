import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import type { components, paths } from './api.js'
import { decode, field, list, number, text } from './cbor.js'
import { type Code, CofferError, wordsOf } from './codes.js'
import { type Asset, hasValidNames, inCoins, namedPools } from './coins.js'
import { isFurtherNetwork } from './networks.js'
import { type Signed, signerOn } from './signer.js'
import { accountId, escrowId, type Grammar, loanId } from './text.js'
import { retryAfterSeconds, Traffic } from './traffic.js'
import { Turns } from './turns.js'
import { canSign } from './utxo.js'

type Schemas = components['schemas']

/** A cluster's identity, also stored by `coffer wallet`. Ship it with your program, or save it after first use. */
export interface Pin {
  /** The cluster's name in request messages. */
  cluster: string
  /** SHA-256 of the genesis, in hex. */
  genesis: string
  /** Master public keys. If the cluster had none yet, the list is empty and the next `connect` fetches them. */
  keys: { key: string; scheme: string; masterPub: string }[]
  /** CAIP-2 IDs, by the chain names that derivation paths use. */
  chains: Record<string, string>
  /** Whether accounts also had P2TR addresses when the pin was made. */
  taproot?: boolean
  /** The newest keys that the pin has accepted after a key rotation. They replace `keys` in the derivation of addresses. */
  rotated?: { generation: number; keys: Pin['keys'] }
  /** The escrow guardians that the user has pinned with `coffer web --guardian`. `connect` never takes them from a node. */
  guardians?: { name: string; key: string }[]
  /** A protocol version that the cluster has reached, so that no node can claim an older one. `connect` sets it from version 6 on. */
  protocol?: number
}

/** A connection to a cluster. It is the first argument of every function that calls a node. */
export interface Coffer {
  readonly nodes: readonly string[]
  readonly pin: Pin
  readonly grammar: Grammar
  /** By asset ID. */
  readonly assets: Readonly<Record<string, Asset>>
  /** CAIP-2 IDs of the chains whose wallets may sign requests. */
  readonly signers: readonly string[]
  /** What the SDK keeps between calls. */
  readonly link: Link
}

interface Link {
  /** The chains of wallets according to the pin and the genesis, which no node can add to. */
  known?: string[]
  /** The check that each node belongs to the pinned cluster, completed or in progress. */
  vouched: Map<string, Promise<void>>
  /** The index of the node to try first, which is the last one that responded. */
  at: number
  /** The log index of the newest write, which later reads must include. */
  seen: number
  /** Signed messages that may still be executed, by ID. */
  open: Map<string, { text: string; signed: Signed }>
  /** The nonce that follows this program's last executed request, by account. */
  nonces: Map<string, bigint>
  turns: Turns
  traffic: Traffic
  /** IDs of the assets that votes listed, while their description comes from a single node. */
  unconfirmed: Set<string>
  /** The account to which a proof has linked each wallet. Another proof would add nothing, because a node can repeat an old one. */
  proven: Map<string, string>
  /** The highest protocol version that the genesis, the pin or any node has shown. It never falls. */
  version: number
  /** The highest verified epoch, and how many dishonest members it tolerates. It is the genesis's until a proof is verified. */
  epoch: { number: number; f: number; proven: boolean }
  onNewKeys?: ConnectOptions['onNewKeys']
}

export interface ConnectOptions {
  /** Node URLs. Give several, so that the SDK can check them against each other and fail over. */
  nodes: readonly string[]
  /** Omit it on first use, when all nodes must respond and agree. Then save the `pin` of the result. */
  pin?: Pin
  /** Called when the pin has advanced after a key rotation. Store it, so that no node can lead you back to the old keys. */
  onNewKeys?: (pin: Pin) => void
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
    open: new Map(),
    nonces: new Map(),
    turns: new Turns(),
    traffic: new Traffic(),
    unconfirmed: new Set(),
    proven: new Map(),
    version: 0,
    epoch: { number: 0, f: 0, proven: false },
    onNewKeys: options.onNewKeys,
  }
  noteVersion(link, options.pin?.protocol)
  let pin = options.pin
  if (!pin || pin.keys.length === 0) {
    const clusters = await Promise.all(nodes.map(node => fetchOnce<Schemas['Cluster']>(link, node, '/v1/cluster', { signal })))
    for (const cluster of clusters) noteVersion(link, cluster.ledgerVersion)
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

/** From this protocol version on, a state root follows a request within about two seconds. Before, it takes up to a minute. */
export const promptRootsVersion = 6

function noteVersion(link: Link, version: number | undefined): void {
  if (version && Number.isSafeInteger(version) && version > link.version) link.version = version
}

function pinOf(cluster: Schemas['Cluster']): Pin {
  if (!Array.isArray(cluster.keys) || !Array.isArray(cluster.chains))
    throw new CofferError('NO_ANSWER', 'a node did not identify its cluster')
  return {
    cluster: cluster.cluster,
    genesis: cluster.genesis,
    keys: cluster.keys.map(({ key, scheme, masterPub }) => ({ key, scheme, masterPub })),
    chains: Object.fromEntries(cluster.chains.map(chain => [chain.name, chain.caip2])),
    ...(cluster.chains.some(chain => chain.taproot) && { taproot: true }),
  }
}

/** Throws if a node reports another cluster than the pinned one. */
function compare(pin: Pin, named: Pin, node: string): void {
  const differ = (what: string): never => {
    throw new CofferError('PIN_MISMATCH', `${node} does not belong to the pinned cluster (its ${what} differs): do not use it`, { node })
  }
  if (named.cluster !== pin.cluster) differ('cluster ID')
  if (named.genesis !== pin.genesis) differ('genesis')
  if (named.keys.length === 0 && pin.keys.length > 0) {
    throw new CofferError('NO_ANSWER', `${node} has just started and does not have the cluster's keys yet`, { node })
  }
  for (const key of pin.keys) {
    const same = named.keys.find(other => other.key === key.key)
    if (same?.masterPub !== key.masterPub || same.scheme !== key.scheme) differ(`master key ${key.key}`)
  }
  for (const [name, caip2] of Object.entries(pin.chains)) {
    if (named.chains[name] !== caip2) differ(`ID for chain ${name}`)
  }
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
  const firstVersion = Number(number(field(g, 1)))
  for (const version of [firstVersion, cluster.ledgerVersion]) noteVersion(c.link, version)
  if (c.link.version >= promptRootsVersion && c.link.version > firstVersion) c.pin.protocol = c.link.version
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
    assets[id] ??= { id, symbol, decimals, chain, caip2, token, stable: stable === true, pool } // 0.1.0 omits `stable`.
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

interface Call {
  /** The `id` that the response must have. */
  id?: string | undefined
  body?: unknown
  signal?: AbortSignal | undefined
  /** The timeout for one node, in milliseconds. */
  patience?: number
  /** A successful response is a CSV file, which is returned as text. */
  csv?: boolean
  /** The CSV file must be limited to a period, which nodes of 0.3.0 ignore. */
  period?: boolean
  /** Converts the response. If it throws INVALID_ANSWER, the next node is asked. */
  convert?: (answer: unknown) => unknown
}

/** The size limit of a response. */
const maxAnswer = 16 << 20

/** Waits until the node's rate limit allows another call. */
export async function admitted(link: Link, node: string, post: boolean, signal?: AbortSignal): Promise<void> {
  for (let wait = link.traffic.admit(node, post); wait > 0; wait = link.traffic.admit(node, post)) await pause(wait, signal)
}

export async function fetchOnce<T>(link: Link, node: string, path: string, call: Call): Promise<T> {
  const { body, signal, patience = 10_000, csv, period } = call
  await admitted(link, node, body !== undefined, signal)
  const late = AbortSignal.timeout(patience)
  const end = signal ? AbortSignal.any([signal, late]) : late
  const init: RequestInit = { signal: end, redirect: 'error', credentials: 'omit' }
  if (body !== undefined)
    Object.assign(init, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) })
  let answer: Response
  let out: unknown
  let file: string | undefined
  try {
    answer = await fetch(node + path, init)
    link.traffic.observe(node, body !== undefined, answer)
    const whole = await bounded(answer, end)
    if (csv && answer.ok && answer.headers.get('Content-Type')?.startsWith('text/csv')) file = whole
    else out = answer.status === 429 ? rateLimited(answer, whole) : JSON.parse(whole)
  } catch (cause) {
    signal?.throwIfAborted()
    throw new CofferError('NO_ANSWER', `${node} did not respond`, { node, cause })
  }
  if (file !== undefined) {
    if (!period || answer.headers.has('X-Period')) return file as T
    throw new CofferError('UNAVAILABLE', `${node} runs a release that cannot limit a statement to a period`, { node, retryable: true })
  }
  if (answer.ok && !csv && typeof out === 'object' && out !== null) return out as T
  throw errorOf(node, answer.status, out)
}

/** Converts the body of a node's unsuccessful response. */
export function errorOf(node: string, status: number, body: unknown): CofferError {
  const problem = body as Partial<Schemas['Problem']> | null
  // Nodes always send `retryable`. An error without it comes from a proxy, which may have forwarded the call.
  if (typeof problem?.code !== 'string' || typeof problem.retryable !== 'boolean')
    return new CofferError('NO_ANSWER', `${node} did not respond like a Coffer node (HTTP status ${status})`, { node })
  // A node can fail after it has forwarded a request, so an internal error counts as a lost response and not as a rejection.
  if (problem.code === 'INTERNAL') problem.retryable = true
  return new CofferError(problem.code as Code, problem.detail || wordsOf(problem.code), { ...problem, node })
}

/** The problem in a response with status 429. A proxy in front of the node may send one in any format. */
function rateLimited(answer: Response, body: string): Partial<Schemas['Problem']> {
  const problem = { code: 'OVERLOADED', retryable: true, retryAfter: retryAfterSeconds(answer.headers) } as const
  try {
    return { ...JSON.parse(body), ...problem }
  } catch {
    return problem
  }
}

async function bounded(answer: Response, end: AbortSignal): Promise<string> {
  let out = ''
  for await (const part of pieces(answer, end)) {
    out += part
    if (out.length > maxAnswer) throw new Error('the response is too large')
  }
  return out
}

/**
 * Yields a response's text as it arrives, until the signal aborts. Not every browser can iterate over a body, and
 * Node.js 20 loses the signal passed to `fetch` after a garbage collection.
 */
export async function* pieces(answer: Response, signal: AbortSignal): AsyncGenerator<string> {
  const reader = answer.body?.getReader()
  const words = new TextDecoder()
  const stop = (): void => void reader?.cancel().catch(() => undefined)
  if (signal.aborted) stop()
  else signal.addEventListener('abort', stop, { once: true })
  try {
    for (let next = await reader?.read(); next && !next.done; next = await reader?.read()) yield words.decode(next.value, { stream: true })
  } finally {
    signal.removeEventListener('abort', stop)
    await reader?.cancel().catch(() => undefined)
  }
}

/** A node with more log entries than this left to apply has just started, and shows outdated balances. */
const maxLag = 1000

/** Resolves once a node is known to belong to the pinned cluster and to have caught up. */
export function vouch(c: Coffer, node: string): Promise<void> {
  const before = c.link.vouched.get(node)
  if (before) return before
  const now = fetchOnce<Schemas['Cluster']>(c.link, node, '/v1/cluster', {}).then(cluster => {
    compare(c.pin, pinOf(cluster), node)
    noteVersion(c.link, cluster.ledgerVersion)
    if ((cluster.lag ?? 0) > maxLag) throw new CofferError('NO_ANSWER', `${node} has just started and is still catching up`, { node })
  })
  c.link.vouched.set(node, now)
  now.catch(e => {
    if (e?.code !== 'PIN_MISMATCH') c.link.vouched.delete(node)
  })
  return now
}

/** A call that an overloaded node rejected is retried once, if the requested wait is no longer than this. */
const maxRetrySeconds = 5

/** Calls the nodes, and retries once after the wait that an overloaded node requests. */
export async function ask<T>(c: Coffer, path: string, call: Call = {}): Promise<T> {
  try {
    return await askInTurn(c, path, call)
  } catch (e) {
    if (!(e instanceof CofferError && e.code === 'OVERLOADED' && e.retryAfter && e.retryAfter <= maxRetrySeconds)) throw e
    await pause(1000 * e.retryAfter, call.signal)
    return askInTurn(c, path, call)
  }
}

/** Calls the nodes in turn until one responds or returns an error that is not retryable. */
async function askInTurn<T>(c: Coffer, path: string, call: Call): Promise<T> {
  const from = c.link.at
  let last: unknown
  for (let i = 0; i < c.nodes.length; i++) {
    const at = (from + i) % c.nodes.length
    try {
      await vouch(c, c.nodes[at]!)
      const out = await fetchOnce<T>(c.link, c.nodes[at]!, path, call)
      if (call.id !== undefined && (out as { id?: unknown }).id !== call.id)
        throw new CofferError('NO_ANSWER', `${c.nodes[at]} returned a different account than the one requested`, { node: c.nodes[at]! })
      const converted = call.convert ? (call.convert(out) as T) : out
      c.link.at = at
      return converted
    } catch (e) {
      if (!(e instanceof CofferError && e.retryable)) throw e
      last = e
    }
  }
  throw last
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

/** Computes the ID of a wallet's own account, even if it is not open. The signer is a plain address or CAIP-10. */
export function accountOf(c: Coffer, signer: string): string {
  return accountId(c.pin.cluster, signerOn(c.signers, signer))
}

/** Returns positions, health and the next nonce. Its `addresses` are unverified, so use `depositAddress` to pay. */
export function account(c: Coffer, id: string): Promise<Answer<'/v1/accounts/{id}'>> {
  return read(c, '/v1/accounts/{id}', { id })
}

/**
 * Fails unless the nodes agree on an asset that is not in the genesis. A wallet builds its transfer from the asset's token and decimals,
 * so one node could otherwise have it send another token or amount. All nodes that respond must agree, and at least two of several.
 */
export async function confirmAsset(c: Coffer, asset: Asset): Promise<void> {
  if (c.nodes.length === 1 || !c.link.unconfirmed.has(asset.id)) return
  const lists = await askAll(c, (node, signal) => fetchOnce<Schemas['Assets']>(c.link, node, '/v1/assets', { signal }))
  const fields = ['id', 'symbol', 'decimals', 'chain', 'caip2', 'token'] as const
  if (!lists.every(list => list.assets?.some(other => fields.every(name => (other[name] ?? '') === asset[name]))))
    throw new CofferError('NODES_DISAGREE', `the nodes describe the asset ${asset.id} differently`)
  if (lists.length < 2) throw new CofferError('NO_ANSWER', `no second node confirmed the description of the asset ${asset.id}`)
  c.link.unconfirmed.delete(asset.id)
}

/**
 * Fails if a node denies that an account has an address, unless two nodes confirm it. An address can be derived correctly and still be
 * unwatched: the account may never have been opened, or the cluster may not use Taproot. Nodes that are down do not delay a repayment.
 */
export async function confirmWatched(c: Coffer, id: string, hasAddress: (account: Schemas['Account']) => boolean): Promise<void> {
  if (c.nodes.length === 1) return
  for (let tries = 0; ; tries++) {
    let [confirming, denying] = [0, 0]
    const answers = c.nodes.map(async node => {
      await vouch(c, node)
      // Without minIndex, because a node that reported a false log index could silence the others with it.
      const known = await found(fetchOnce<Schemas['Account']>(c.link, node, `/v1/accounts/${id}`, {}))
      if (known && hasAddress(known)) confirming++
      else denying++
      if (confirming < 2) throw new Error('not confirmed yet')
    })
    await Promise.any(answers).catch(() => undefined)
    if (confirming >= 2 || denying === 0) return
    if (tries === 4) throw new CofferError('NO_ANSWER', 'no second node confirmed the deposit address: try again in a moment')
    await pause(500) // A node may be a moment behind.
  }
}

/** What one node lists for a wallet. Nodes up to release 0.3.0 list no loans. */
interface Listed {
  accounts: string[]
  loans?: string[]
  escrows?: string[]
}

const accountIds = (ids: unknown): string[] =>
  Array.isArray(ids) ? [...new Set(ids.filter(id => typeof id === 'string' && /^[0-9a-f]{32}$/.test(id)))] : []

/** Asks for a wallet's accounts through `get`, which reads one path. Older nodes have only the search. */
export async function listed(c: Coffer, signer: string, get: (path: string) => Promise<unknown>): Promise<Listed> {
  const [wallet, since] = [encodeURIComponent(signer), `minIndex=${c.link.seen}`]
  const list = (await found(get(`/v1/wallets/${wallet}?${since}`), 'UNKNOWN_PATH')) as Listed | undefined
  if (list) return { accounts: accountIds(list.accounts), loans: accountIds(list.loans), escrows: accountIds(list.escrows) }
  const search = (await found(get(`/v1/search?q=${wallet}&${since}`), 'UNKNOWN_PATH')) as Schemas['Finds'] | undefined
  return { accounts: accountIds(search?.finds.filter(f => f.kind === 'wallet' && f.id === signer).map(f => f.account)) }
}

/** The accounts of one wallet, by ID. */
export interface WalletAccounts {
  /** The account that the wallet opened, followed by the one that it is linked to. It may have either, both or none. */
  accounts: string[]
  /** Its simple loans, in the order of their nonces. Undefined if the node is too old to list them: use `loansOf` then. */
  loans: string[] | undefined
  /** Its escrow loans, in the order of their nonces. It is absent if there are none. */
  escrows?: string[]
}

/** The most nonces among which a node looks for a wallet's loans. */
export const maxLoanNonce = 8192

/**
 * Looks up a wallet's accounts. The IDs of its own account and loans are checked by deriving them. A link needs a certified proof,
 * for which a new link waits about a minute. All nodes that respond must also confirm it, and at least two of several.
 */
export async function accountsOf(c: Coffer, signer: string, signal?: AbortSignal): Promise<WalletAccounts> {
  const wallet = signerOn(c.signers, signer)
  const own = accountOf(c, wallet)
  const { accounts, loans, escrows = [] } = await listed(c, wallet, path => ask(c, path, { signal }))
  const linked = accounts.find(id => id !== own)
  if (linked) await confirmLink(c, wallet, linked, accounts.includes(own), signal)
  return {
    accounts: [...accounts.filter(id => id === own), ...(linked ? [linked] : [])],
    loans: loans && derivable(c, wallet, loans),
    ...(escrows.length > 0 && { escrows: derivable(c, wallet, escrows, escrowId) }),
  }
}

/** Returns the IDs that belong to the wallet's loans, in the order of their nonces. */
export function derivable(c: Coffer, wallet: string, ids: string[], idOf = loanId): string[] {
  const unchecked = new Set(ids)
  const derived: string[] = []
  for (let nonce = 0; nonce < maxLoanNonce && unchecked.size > 0; nonce++) {
    const id = idOf(c.pin.cluster, wallet, BigInt(nonce))
    if (unchecked.delete(id)) derived.push(id)
  }
  return derived
}

/** Fails unless the wallet is linked to the account. That check needs elliptic curves, so it is loaded only for a linked wallet. */
async function confirmLink(c: Coffer, wallet: string, account: string, hasOwn: boolean, signal?: AbortSignal): Promise<void> {
  const { verifyLink } = await import('./keys/linked.js')
  const isOwnLoan = (): boolean => [loanId, escrowId].some(idOf => derivable(c, wallet, [account], idOf).length > 0)
  await verifyLink(
    c,
    { wallet, account, hasOwn, isOwnLoan },
    {
      lists: () => askAll(c, (node, end) => listed(c, wallet, path => fetchOnce(c.link, node, path, { signal: end })), signal),
      get: (node, path) => fetchOnce(c.link, node, path, { signal }),
      pause: millis => pause(millis, signal),
    },
  )
}

/** The account for which a wallet signs: the one that it opened, else the one that it is linked to, else the one that it would open. */
export async function findAccount(c: Coffer, signer: string, signal?: AbortSignal): Promise<string> {
  const wallet = signerOn(c.signers, signer)
  const own = accountOf(c, wallet)
  const { accounts } = await listed(c, wallet, path => ask(c, path, { signal }))
  const [linked] = accounts
  if (!linked || accounts.includes(own)) return own
  await confirmLink(c, wallet, linked, false, signal)
  return linked
}

/** How many accounts are read at once. */
const readsAtOnce = 20

/** The simple loans of a wallet, in the order of their nonces. The ledger forgets a loan some time after it ends. */
export async function loansOf(c: Coffer, signer: string): Promise<Answer<'/v1/accounts/{id}'>[]> {
  const wallet = signerOn(c.signers, signer)
  const list = await listed(c, wallet, path => ask(c, path))
  if (!list.loans) return probeLoans(c, signer)
  const ids = derivable(c, wallet, list.loans)
  const loans = []
  for (let i = 0; i < ids.length; i += readsAtOnce)
    loans.push(...(await Promise.all(ids.slice(i, i + readsAtOnce).map(id => found(account(c, id))))))
  return loans.filter(a => a !== undefined)
}

/** Finds loans on a node that cannot list them, by trying the IDs that follow from ascending nonces. */
async function probeLoans(c: Coffer, signer: string): Promise<Answer<'/v1/accounts/{id}'>[]> {
  const loans = []
  for (let from = 0; ; from += 20) {
    const ids = Array.from({ length: 20 }, (_, i) => loanId(c.pin.cluster, signerOn(c.signers, signer), BigInt(from + i)))
    const known = (await Promise.all(ids.map(id => found(account(c, id))))).filter(a => a !== undefined)
    if (known.length === 0) return loans
    loans.push(...known)
  }
}

/** Returns what became of an account's collateral and debt: interest, liquidations, sales and write-offs. It needs a node of 0.5.0. */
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
  const call = { signal, patience: 60_000, csv: true, period: Boolean(from || to) }
  return ask(c, `/v1/accounts/${encodeURIComponent(id)}/statement?${query}`, call)
}

/** Explains what a payout is waiting for, or why a request was rejected. */
export function why(c: Coffer, of: { outflow: number }): Promise<Answer<'/v1/outflows/{id}/why'>>
export function why(c: Coffer, of: { request: string }): Promise<Answer<'/v1/requests/{id}/why'>>
export function why(c: Coffer, of: { outflow: number } | { request: string }): Promise<unknown> {
  return 'outflow' in of ? read(c, '/v1/outflows/{id}/why', { id: of.outflow }) : read(c, '/v1/requests/{id}/why', { id: of.request })
}

/** Resolves to undefined if the node reports the `unknown` code. */
export async function found<T>(answer: Promise<T>, unknown: Code = 'UNKNOWN_ACCOUNT'): Promise<T | undefined> {
  try {
    return await answer
  } catch (e) {
    if (e instanceof CofferError && e.code === unknown) return undefined
    throw e
  }
}

/** How long the other nodes may take once one has responded. */
const stragglerMillis = 3000

/** Calls all nodes at once, and returns the responses. If there is none, it throws the most informative error. */
export async function askAll<T>(c: Coffer, call: (node: string, end: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T[]> {
  const late = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  // The nodes are identified first, so that this time does not count against any of them.
  const identified = c.nodes.map(node => vouch(c, node))
  await Promise.allSettled(identified)
  const answers = await Promise.allSettled(
    c.nodes.map(async (node, i) => {
      await identified[i]
      const answer = await call(node, signal ? AbortSignal.any([signal, late.signal]) : late.signal)
      timer ??= setTimeout(() => late.abort(), stragglerMillis)
      return answer
    }),
  )
  clearTimeout(timer)
  signal?.throwIfAborted()
  const values = answers.flatMap(a => (a.status === 'fulfilled' ? [a.value] : []))
  const refused = answers.flatMap(a => (a.status === 'rejected' ? [a.reason] : []))
  if (values.length === 0) throw refused.find(e => e instanceof CofferError && !e.retryable) ?? refused[0]
  return values
}

export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      clearTimeout(timer)
      reject(signal?.reason)
    }
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', stop)
      resolve()
    }, ms)
    if (signal?.aborted) stop()
    else signal?.addEventListener('abort', stop, { once: true })
  })
}
