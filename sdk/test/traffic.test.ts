import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { accountOf, accountsOf, CofferError, connect, findAccount, loanId, loansOf, prepare, read } from '../src/index.js'
import { retryAfterSeconds, Traffic } from '../src/traffic.js'
import { Cluster, type Json, type Lie, pin } from './mock.js'
import { testWallet } from './wallet.js'

const { signer, address } = testWallet()
const linked = 'ab'.repeat(16)
const is = (code: string) => (e: unknown) => e instanceof CofferError && e.code === code

/** Starts one node for each behavior, and records the paths that are requested after connecting. */
async function start(t: TestContext, ...lies: (Lie | undefined)[]) {
  const cluster = new Cluster()
  for (const _ of lies) await cluster.add(t)
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  const paths: string[] = []
  for (const [i, node] of cluster.nodes.entries())
    node.lie = (path, answer, to) => {
      paths.push(path)
      return lies[i]?.(path, answer, to)
    }
  return { cluster, c, paths }
}
const answers =
  (prefix: string, body: Json): Lie =>
  (path, _, to) =>
    path.startsWith(prefix) && to.writeHead(200).end(JSON.stringify(body))
const lists = (accounts: string[], loans: string[] = []) => answers('/v1/wallets/', { accounts, loans })

test('one node cannot invent a link, which would divert deposits', async t => {
  const { cluster, c } = await start(t, lists([linked]), lists([]))
  await assert.rejects(findAccount(c, signer), is('NODES_DISAGREE'))
  cluster.nodes[1]?.stop()
  await assert.rejects(findAccount(c, signer), is('NO_ANSWER'))
})

test('loans are found without probing, and a node cannot add the loan of somebody else', async t => {
  const ids = [0n, 1n, 500n].map(nonce => loanId(pin.cluster, signer, nonce))
  const { cluster, c, paths } = await start(t, lists([], [linked, ...ids]))
  for (const id of [linked, ...ids]) cluster.nonces.set(id, 1n)
  assert.deepEqual(
    (await loansOf(c, address)).map(a => a.id),
    ids,
  )
  assert.equal(paths.length, 1 + ids.length)
  assert.deepEqual(await accountsOf(c, signer), { accounts: [], loans: ids })
  assert.equal(await findAccount(c, signer), accountOf(c, signer))

  paths.length = 0
  const terms = { pool: 'usdt.eth', amount: '100', to: address, maxFee: '6', collateral: '0.5', collateralPool: 'btc' }
  const next = await prepare(c, { action: 'Open loan', signer, ...terms, refundTo: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080' })
  assert.equal(next.command.nonce, 2n)
  assert.ok(!paths.some(path => path.startsWith('/v1/accounts/')))
})

test('identical reads share a call only if they start together', async t => {
  const { c, paths } = await start(t, undefined)
  const [first, second] = await Promise.all([read(c, '/v1/assets'), read(c, '/v1/assets'), read(c, '/v1/cluster')])
  assert.notEqual(first, second, 'each caller gets its own copy')
  assert.equal(paths.length, 2)
  await read(c, '/v1/assets')
  assert.equal(paths.length, 3)
})

test('after a 429 from a proxy, no call is made before Retry-After, and the read succeeds', async t => {
  const times: number[] = []
  const { c } = await start(
    t,
    (_path, _answer, to) => times.push(Date.now()) === 1 && to.writeHead(429, { 'Retry-After': '1' }).end('<html>'),
  )
  assert.deepEqual((await read(c, '/v1/assets')).assets, [])
  assert.equal(times.length, 2)
  assert.ok(times[1]! - times[0]! >= 1000)
})

test('a 429 holds back all calls of its kind to that node, and no others', () => {
  const traffic = new Traffic()
  traffic.observe('a', true, { status: 429, headers: new Headers({ 'Retry-After': '3' }) }, 1000)
  assert.deepEqual([traffic.admit('a', true, 2000), traffic.admit('a', false, 2000), traffic.admit('b', true, 2000)], [2000, 0, 0])
  assert.equal(traffic.admit('a', true, 4000), 0)
  const seconds = ['', 'soon', '0', '86400'].map(text => retryAfterSeconds(new Headers({ 'Retry-After': text })))
  assert.deepEqual(seconds, [1, 1, 1, 60])
})

test("a client that calls as fast as it may never empties the node's token bucket", () => {
  for (const [perSecond, burst] of [
    [50, 200],
    [5, 50],
  ] as const) {
    const traffic = new Traffic()
    let tokens: number = burst
    for (let now = 1; now <= 60_000; now++) {
      tokens = Math.min(burst, tokens + perSecond / 1000)
      if (traffic.admit('a', false, now) > 0) continue
      assert.ok(--tokens >= 0, `rejected after ${now} ms`)
      const [remaining, reset] = [Math.floor(tokens), Math.ceil((burst - tokens) / perSecond)]
      const headers = new Headers({ 'RateLimit-Limit': `${burst}`, 'RateLimit-Remaining': `${remaining}`, 'RateLimit-Reset': `${reset}` })
      traffic.observe('a', false, { status: 200, headers }, now)
    }
    assert.ok(traffic.calls('a') > 45 * perSecond, 'most of the allowance can still be used')
  }
})

test('a nonce is read from a node that takes longer than three seconds', async t => {
  const { cluster, c } = await start(t, path => path.startsWith('/v1/accounts/') && new Promise(done => setTimeout(done, 3200)))
  cluster.nonces.set(linked, 2n)
  assert.equal((await prepare(c, { action: 'Cancel', signer, account: linked })).command.nonce, 2n)
})
