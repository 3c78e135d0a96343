// Clusters of four members (f = 1) and seven (f = 2), some of whose nodes lie, collude or stay silent.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { certifiedRow, confirmed, linearizable } from '../src/confirm.js'
import { accountOf, type Coffer, connect, findAccount } from '../src/index.js'
import { depositAddress } from '../src/keys/index.js'
import { provenRow } from '../src/keys/proof.js'
import { certify, genesisOf } from './certified.js'
import { Cluster, type Lie, ledgerSample, pin } from './mock.js'

const id = 'ab'.repeat(16)

async function start(t: TestContext, members: number, ...nodes: Lie[]): Promise<Coffer> {
  const { hex, identity } = genesisOf(members)
  const cluster = new Cluster()
  cluster.nonces.set(id, 1n)
  for (const lie of nodes)
    await cluster.add(t, (path, answer, to) => {
      if (path.startsWith('/v1/cluster')) Object.assign(answer, identity)
      if (path.startsWith('/v1/genesis')) answer.genesis = hex
      return lie(path, answer, to)
    })
  return connect({ nodes: cluster.nodes.map(n => n.url), pin: { ...pin, ...identity } })
}

const silent: Lie = () => true
/** A node that sends these bodies for the paths that contain their keys. A body with a code is an error. */
const serves =
  (bodies: Record<string, object>, delayMillis = 0): Lie =>
  async (path, _, to) => {
    const body = Object.entries(bodies).find(([part]) => path.includes(part))?.[1]
    if (!body) return false
    await new Promise(done => setTimeout(done, delayMillis))
    return to.writeHead('code' in body ? 503 : 200).end(JSON.stringify(body))
  }
const liar = serves({ '/fact': { fact: 'false' } })
/** Honest nodes answer after the dishonest ones. */
const honest = serves({ '/fact': { fact: 'true' } }, 50)
const down = serves({ '/v1/': { code: 'NO_ANSWER', retryable: true } })
const fact = (c: Coffer, options = {}) =>
  confirmed(c, 'a fact', async (node, end) => (await linearizable<{ fact: string }>(c, node, '/v1/fact?minIndex=9', end)).fact, options)

test('f + 1 equal answers confirm a fact, without waiting for a silent node', { timeout: 5000 }, async t => {
  assert.deepEqual(await fact(await start(t, 4, liar, silent, honest, honest)), { value: 'true', verified: true })
  assert.deepEqual(await fact(await start(t, 7, liar, liar, honest, honest, honest)), { value: 'true', verified: true })
})

test('f nodes confirm nothing', async t => {
  await assert.rejects(fact(await start(t, 1, liar, down)), { code: 'NO_ANSWER' })
  await assert.rejects(fact(await start(t, 4, liar, honest, down)), { code: 'NODES_DISAGREE' })
  await assert.rejects(fact(await start(t, 7, liar, liar, down, down, down)), { code: 'NO_ANSWER' })
  await assert.rejects(fact(await start(t, 7, liar, liar, honest, honest, down)), { code: 'NODES_DISAGREE' })
})

test('fewer than f + 1 configured nodes must all agree, and the answer is not verified', async t => {
  assert.deepEqual(await fact(await start(t, 4, liar)), { value: 'false', verified: false })
  assert.deepEqual(await fact(await start(t, 7, honest, honest)), { value: 'true', verified: false })
  await assert.rejects(fact(await start(t, 7, liar, honest)), { code: 'NODES_DISAGREE' })
})

test('a node of another cluster does not count', async t => {
  const foreign: Lie = (path, answer, to) => {
    if (path.startsWith('/v1/cluster')) answer.genesis = '00'
    return liar(path, answer, to)
  }
  await assert.rejects(fact(await start(t, 4, liar, foreign)), { code: 'NO_ANSWER' })
})

test('f follows the committee, although two nodes replay a proof of the smaller one', async t => {
  const old = serves({ '/proof': { proof: certify(id, [], { members: [4], rootHeight: 5 }) }, '/fact': { fact: 'false' } })
  const current = serves({ '/proof': { proof: certify(id, [], { members: [4, 7], rootHeight: 9 }) }, '/fact': { fact: 'true' } }, 50)
  const c = await start(t, 4, old, old, current, current, current)
  assert.deepEqual(await fact(c, { account: id }), { value: 'true', verified: true })
  await certifiedRow({ ...c, nodes: c.nodes.slice(0, 1) }, id)
  assert.equal((await fact(c)).value, 'true', 'an older epoch does not lower f')
})

test('a silent node does not block a fact about an account that has no proof', { timeout: 5000 }, async t => {
  assert.equal((await fact(await start(t, 4, honest, honest, silent), { account: id })).value, 'true')
})

test('reads are linearizable, and carry no log index that a node may have invented', async t => {
  const strict: Lie = (path, ...rest) => path.includes('consistency=linearizable') && !path.includes('minIndex') && honest(path, ...rest)
  const c = await start(t, 4, strict, strict)
  c.link.seen = 1e12
  assert.equal((await fact(c)).value, 'true')
})

test('the newest valid proof gives the row, and a silent node delays it by a second', { timeout: 5000 }, async t => {
  const results = Array.from({ length: 16 }, (_, i) => ({ nonce: BigInt(i), id: 'cd'.repeat(32), code: 'OK', logIndex: 300, outflow: i }))
  const row = { nonce: 2n ** 60n + 1n, results, rootHeight: 9 }
  const proves = (options: object, delay = 0) => serves({ '/proof': { proof: certify(id, ['w'], { members: [4], ...options }) } }, delay)
  const c = await start(
    t,
    4,
    proves({ rootHeight: 5 }),
    proves({ rootHeight: 99, forged: true }),
    proves(row, 100),
    proves({}, 200),
    silent,
  )
  assert.deepEqual(await certifiedRow(c, id), { ...row, wallets: ['w'], opened: 0, credited: true, epoch: 1, f: 1 })
  await assert.rejects(certifiedRow(c, id, AbortSignal.timeout(20)), { name: 'TimeoutError' })
  assert.equal(await certifiedRow(await start(t, 4, proves({ forged: true }), down), id), undefined)
})

test("the nonce and the results are read from a proof of the ledger's own making", () => {
  const { nonce, results } = provenRow(ledgerSample.identity.genesis, ledgerSample.account, ledgerSample.proof)
  assert.deepEqual([results.at(-1)?.nonce, results.at(-1)?.code], [nonce - 1n, 'OK'])
})

const signer = 'eip155:1337:0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf'
const proof = (...members: number[]) => ({ '/proof': { proof: certify(id, [signer], { members, rootHeight: members.length }) } })
const [linked, unlinked] = [{ '/wallets/': { accounts: [id] } }, { '/wallets/': { accounts: [] } }]
const noLeader = { linearizable: { code: 'TIMEOUT', retryable: true } }
const unknown = { [id]: { code: 'UNKNOWN_ACCOUNT', retryable: false } }
const truthful = serves({})
const address = (c: Coffer, purpose: 'supply' | 'repay') => depositAddress(c, { account: id, asset: 'btc', purpose })
/** The genesis of these clusters has no assets. */
const withBitcoin = async (...args: Parameters<typeof start>): Promise<Coffer> => ({
  ...(await start(...args)),
  assets: { btc: { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', caip2: pin.chains.btc, token: '', stable: false, pool: true } },
})

test('two of five nodes can neither restore a removed link nor block the wallet where f is 2', async t => {
  const [replays, denies] = [serves({ ...linked, ...proof(7) }), serves(unlinked, 50)]
  const c = await start(t, 7, replays, replays, denies, denies, denies)
  assert.equal(await findAccount(c, signer), accountOf(c, signer))
})

test("a link is confirmed again if its account's proof shows a larger committee", async t => {
  // The first list names an account without a proof, so that the client keeps the f of the genesis.
  const replays: Lie = (path, ...rest) =>
    serves(path.includes('linearizable') ? linked : { '/wallets/': { accounts: ['cd'.repeat(16)] }, ...proof(4) })(path, ...rest)
  const denies = serves({ ...unlinked, ...proof(4, 7) }, 50)
  const c = await start(t, 4, replays, replays, denies, denies, denies)
  assert.equal(await findAccount(c, signer), accountOf(c, signer))
})

test('a link is found without a leader, unless a linearizable answer contradicts it', async t => {
  const stale = serves({ ...noLeader, ...linked, ...proof(4) })
  assert.equal(await findAccount(await start(t, 4, stale, stale, down), signer), id)
  await assert.rejects(findAccount(await start(t, 4, stale, stale, serves(unlinked, 50)), signer), { code: 'NODES_DISAGREE' })
})

test('two of five nodes cannot pretend that an account is open where f is 2, even without a leader', async t => {
  const denies = serves({ ...noLeader, ...unknown })
  await assert.rejects(address(await withBitcoin(t, 7, truthful, truthful, denies, denies, denies), 'supply'), { code: 'NO_ANSWER' })
})

test('a proof overrules the denial of a repayment address only in place of nodes that are down', async t => {
  const [proves, denies] = [serves(proof(4)), serves(unknown)]
  await address(await withBitcoin(t, 4, proves, denies, down), 'repay')
  const refused = async (purpose: 'supply' | 'repay', ...nodes: Lie[]) =>
    assert.rejects(address(await withBitcoin(t, 4, ...nodes), purpose), { code: 'NO_ANSWER' })
  await Promise.all([
    refused('repay', truthful, denies, down),
    refused('repay', proves, denies),
    refused('repay', proves, denies, denies, down),
    refused('supply', proves, denies, down),
  ])
})

test('the only node must prove an account before it receives a deposit', async t => {
  let now = Date.now()
  t.mock.method(Date, 'now', () => now)
  let proofs = [{}, proof(4)]
  const c = await withBitcoin(t, 4, (path, ...rest) => {
    if (!path.endsWith('/proof')) return false
    now += 6000
    return serves(proofs.shift() ?? {})(path, ...rest)
  })
  await address(c, 'supply')
  assert.equal(proofs.length, 0)
  proofs = []
  await assert.rejects(address(c, 'supply'), /no proof/)
  await address(c, 'repay')
})
