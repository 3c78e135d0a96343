import { readFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { decode, field, raw } from '../src/cbor.js'
import { loanId, textId } from '../src/index.js'
import { deriveAddress } from '../src/keys/index.js'
import type { Row } from '../src/keys/proof.js'
import { certify, withTestMembers } from './certified.js'

// biome-ignore lint/suspicious/noExplicitAny: whatever a node answers
export type Json = any

const data = (name: string): Json => JSON.parse(readFileSync(new URL(`../../testdata/${name}`, import.meta.url), 'utf8'))
const proofs = data('proofs.json')
const sample = decode(hexToBytes(proofs.proof))
const identityOf = (hash: string) => ({ cluster: `coffer-test/${hash.slice(0, 32)}`, genesis: hash })
/** The proof that the ledger wrote into testdata, with its account and its cluster. */
export const ledgerSample = {
  proof: proofs.proof as string,
  account: field(sample, 5) as string,
  genesis: bytesToHex(raw(field(sample, 1))),
  identity: identityOf(proofs.genesis),
}
const genesis = withTestMembers(raw(field(sample, 1)))
const chains = { btc: 'bip122:0f9188f13cb7b2c71f2a335e3a4fc328', eth: 'eip155:1337' }
export const pin = {
  ...identityOf(bytesToHex(sha256(genesis))),
  keys: data('addresses.json').pin.keys,
  chains,
}

/** Makes one node lie: it modifies a response in place, or handles the call itself. */
export type Lie = (path: string, answer: Json, to: ServerResponse) => unknown

export interface Node {
  url: string
  lie?: Lie
  /** Stops the node and its streams, as a crash does. */
  stop(): void
}

/** Loopback servers that imitate the nodes of one cluster, for the calls that the SDK makes. */
export class Cluster {
  height = 100
  nodes: Node[] = []
  /** The next nonce of each account. */
  nonces = new Map<string, bigint>()
  /** The submitted messages in order, including rejected ones. */
  posted: string[] = []
  /** Returns a code for the messages that the ledger rejects. They still consume their nonce. */
  refuses = (_: string): string | undefined => undefined
  #results = new Map<string, { status: number; body: Json }>()
  #rows = new Map<string, Row['results']>()
  #events: { id: number; name: string }[] = []
  #streams = new Map<ServerResponse, number>()

  /** Sends an event with a new log index to all streams. */
  happens(name: string): void {
    this.#events.push({ id: ++this.height, name })
    for (const [to, after] of this.#streams) this.#send(to, after)
  }

  #send(to: ServerResponse, after: number): void {
    for (const { id, name } of this.#events.filter(e => e.id > after)) {
      to.write(`id: ${id}\nevent: ledger\ndata: ${JSON.stringify({ logIndex: id, time: '2026-01-01T00:00:00Z', events: [{ name }] })}\n\n`)
    }
    this.#streams.set(to, this.height)
  }

  async add(t: TestContext, lie?: Lie): Promise<Node> {
    const server = createServer(async (q, to) => {
      const path = q.url ?? ''
      let body = ''
      for await (const part of q) body += part
      const answer = this.#answer(path, body && JSON.parse(body))
      if ((await node.lie?.(path, answer?.body, to)) || to.headersSent) return
      if (!path.startsWith('/v1/events')) {
        to.writeHead(answer?.status ?? 404, { 'Content-Type': 'application/json' })
        to.end(JSON.stringify(answer?.body ?? { code: 'UNKNOWN_PATH', detail: path, retryable: false }))
        return
      }
      const after = Number(new URLSearchParams(path.split('?')[1]).get('after')) || this.height
      to.writeHead(200, { 'Content-Type': 'text/event-stream' })
      to.write(`id:${after}\nevent: beat\ndata: {"logIndex":${this.height}}\n\n`)
      to.on('close', () => this.#streams.delete(to))
      this.#send(to, after)
    })
    // The client shares this process. After a long computation, it would reuse a connection just as the idle timer closes it.
    server.keepAliveTimeout = 0
    await new Promise<void>(done => server.listen(0, '127.0.0.1', done))
    const stop = (): void => void server.close().closeAllConnections()
    t.after(stop)
    const node: Node = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop, ...(lie && { lie }) }
    this.nodes.push(node)
    return node
  }

  #answer(path: string, body: Json): { status: number; body: Json } | undefined {
    const ok = (out: object) => ({ status: 200, body: { asOf: this.height, ...out } })
    const no = (status: number, code: string, more = {}) => ({ status, body: { code, detail: code, retryable: false, ...more } })
    const [at = ''] = path.split('?')
    const [, , kind, id = '', part] = at.split('/')
    if (at === '/v1/cluster') {
      const listed = Object.entries(chains).map(([name, caip2]) => ({ name, caip2 }))
      return ok({ ...pin, chains: listed, walletChains: [], ledgerTime: new Date().toISOString() })
    }
    if (at === '/v1/genesis') return ok({ genesis: bytesToHex(genesis) })
    if (at === '/v1/assets') return ok({ assets: [] })
    if (at === '/v1/requests/preview') return ok({ code: 'OK' })
    if (at === '/v1/requests') return this.#apply(body.text, body.signature)
    if (kind === 'wallets') return ok({ accounts: [], loans: this.#loansOf(decodeURIComponent(id)) })
    if (kind === 'requests' && !part) {
      const known = this.#results.get(id)
      return known ? ok({ phase: 'applied', ...known.body }) : no(404, 'UNKNOWN_REQUEST')
    }
    if (kind === 'pools') return ok({ id, payoutFee: { fee: '1000000', suggestedMaxFee: '2000000' } })
    if (part === 'why') return ok({ id, waitingFor: [{ what: 'signing' }], amount: '1500000', asset: 'usdt.eth' })
    if (kind !== 'accounts') return undefined
    if (part === 'token-return') return ok({ code: 'OK', fees: [{ pool: 'usdc.base', fee: '1500000', suggestedMaxFee: '3000000' }] })
    if (part === 'activities') {
      const all = ['3', '2', '1'].map(n => ({ id: n, asset: 'btc', amount: `${n}0000000` }))
      const from = Number(new URLSearchParams(path.split('?')[1]).get('cursor') ?? 0)
      return ok({ activities: all.slice(from, from + 2), ...(from === 0 && { next: '2' }) })
    }
    const nonce = this.nonces.get(id)
    if (part === 'proof') {
      if (nonce === undefined) return no(404, 'UNKNOWN_PROOF')
      return ok({ proof: certify(id, [], { genesis, nonce, results: this.#rows.get(id) ?? [], rootHeight: this.height }) })
    }
    if (nonce === undefined) return no(404, 'UNKNOWN_ACCOUNT')
    const addresses = ['btc', 'eth'].flatMap(chain =>
      (['supply', 'repay'] as const).map(purpose => deriveAddress(pin, { account: id, chain, purpose })),
    )
    return ok({ id, nextNonce: Number(nonce), addresses, health: { positions: [] } })
  }

  #loansOf(wallet: string): string[] {
    return Array.from({ length: 64 }, (_, nonce) => loanId(pin.cluster, wallet, BigInt(nonce))).filter(id => this.nonces.has(id))
  }

  /** As in the ledger, a message is executed once, and a rejected one consumes its nonce if that was the next one. */
  #apply(text: string, signature: string): { status: number; body: Json } {
    this.posted.push(text)
    const before = this.#results.get(textId(text))
    if (before) return before
    const problem = { code: '', detail: '', retryable: false }
    if (signature === 'bad') return { status: 401, body: { ...problem, code: 'BAD_SIGNATURE' } }
    const [account = '', nonce = ''] = ['Account', 'Nonce'].map(key => new RegExp(`\n${key}: (.*)\n`).exec(text)?.[1])
    const opens = /Action: Open (account|loan)\n/.test(text)
    const due = opens ? BigInt(nonce) : (this.nonces.get(account) ?? 0n)
    if (BigInt(nonce) !== due) {
      const numbers = { limit: String(due), found: nonce, retryable: BigInt(nonce) > due }
      return { status: 409, body: { ...problem, ...numbers, code: 'BAD_NONCE' } }
    }
    this.height++
    const code = this.refuses(text)
    if (!opens || !code) this.nonces.set(account, due + 1n)
    const stored = { nonce: due, id: textId(text), code: code ?? 'OK', logIndex: this.height, outflow: 0 }
    this.#rows.set(account, [...(this.#rows.get(account) ?? []), stored].slice(-16))
    const applied = { id: textId(text), account, phase: 'applied', code: 'OK', logIndex: this.height, asOf: this.height }
    const result = code ? { status: 422, body: { ...problem, code, logIndex: this.height } } : { status: 200, body: applied }
    this.#results.set(textId(text), result)
    return result
  }
}
