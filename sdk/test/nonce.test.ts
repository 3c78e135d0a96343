import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { accountOf, type Coffer, CofferError, connect, type Prepared, prepare, submit } from '../src/index.js'
import { Cluster, pin } from './mock.js'
import { testWallet } from './wallet.js'

const wallet = testWallet()
const borrow = { action: 'Borrow', signer: wallet.signer, pool: 'usdt.eth', to: wallet.address, maxFee: '6' } as const

async function opened(t: TestContext): Promise<{ cluster: Cluster; c: Coffer; due(): bigint; send(p: Prepared): Promise<unknown> }> {
  const cluster = new Cluster()
  for (let i = 0; i < 2; i++) await cluster.add(t)
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  const account = accountOf(c, wallet.signer)
  cluster.nonces.set(account, 4n)
  return { cluster, c, due: () => cluster.nonces.get(account)!, send: async p => submit(c, p, await wallet.sign(p.text)) }
}
const numbers = (prepared: Prepared[]): bigint[] => prepared.map(p => p.command.nonce)
const refused = (code: string) => (e: unknown) => e instanceof CofferError && e.code === code && !e.retryable

test('texts prepared at once are carried out, in whichever order they are submitted', async t => {
  const { cluster, c, due, send } = await opened(t)
  let slow = true // The first request gets a slow response.
  cluster.nodes[0]!.lie = async path => {
    if (!path.startsWith('/v1/cluster?') || !slow) return
    slow = false
    await new Promise(done => setTimeout(done, 200))
  }
  const some = await Promise.all(['10', '20', '30'].map(amount => prepare(c, { ...borrow, amount })))
  some.push(await prepare(c, { ...borrow, amount: '40' }))
  assert.deepEqual(numbers(some), [4n, 5n, 6n, 7n])
  await Promise.all(some.toReversed().map(send))
  assert.equal(due(), 8n)
  assert.deepEqual(
    cluster.posted,
    some.map(p => p.text),
  ) // None was submitted early, which would have been rejected.
})

test('a refused one uses its nonce, and those behind it are carried out', async t => {
  const { cluster, c, due, send } = await opened(t)
  const [first, second] = [await prepare(c, { ...borrow, amount: '10' }), await prepare(c, { ...borrow, amount: '20' })]
  cluster.refuses = text => (text === first.text ? 'HEALTH_FACTOR' : undefined)
  await assert.rejects(send(first), refused('HEALTH_FACTOR'))
  const third = await prepare(c, { ...borrow, amount: '30' })
  await send(second)
  await send(third)
  assert.equal(due(), 7n)
})

test('a text that nobody will sign leaves no gap', async t => {
  const { cluster, c, due, send } = await opened(t)
  const typed = new AbortController()
  await prepare(c, { ...borrow, amount: '10' }, { signal: typed.signal })
  typed.abort() // The user continues to type.
  cluster.nodes[0]!.lie = (path, answer) =>
    void (path.startsWith('/v1/requests/preview') && Object.assign(answer, { code: 'HEALTH_FACTOR' }))
  await prepare(c, { ...borrow, amount: '99999' })
  delete cluster.nodes[0]!.lie
  const wanted = await prepare(c, { ...borrow, amount: '20' })
  assert.deepEqual(numbers([wanted]), [4n])
  await send(wanted)
  assert.equal(due(), 5n)
})

test('one that was forgotten holds up the next for some seconds, and the account goes on', { timeout: 60_000 }, async t => {
  const { cluster, c, due, send } = await opened(t)
  await prepare(c, { ...borrow, amount: '10' })
  const wanted = await prepare(c, { ...borrow, amount: '20' })
  await assert.rejects(send(wanted), refused('BAD_NONCE'))
  assert.deepEqual(cluster.posted, []) // Otherwise it could be executed as well as its replacement.
  await send(await prepare(c, { ...borrow, amount: '20' }))
  assert.equal(due(), 5n)
})

test('after a bad signature the same text is signed again, and those behind it wait', async t => {
  const { c, due, send } = await opened(t)
  const [first, second] = [await prepare(c, { ...borrow, amount: '10' }), await prepare(c, { ...borrow, amount: '20' })]
  await assert.rejects(submit(c, first, { scheme: 'eip191', signature: 'bad' }), refused('BAD_SIGNATURE'))
  await Promise.all([send(second), send(first)])
  assert.equal(due(), 6n)
})

test('a text of another program that waits for a nonce which nobody uses is freed by a Cancel', { timeout: 60_000 }, async t => {
  const { c, due, send } = await opened(t)
  const there = await connect({ nodes: c.nodes, pin })
  const early = await prepare(there, { ...borrow, amount: '20', after: await prepare(there, { ...borrow, amount: '10' }) })
  await assert.rejects(submit(c, early, await wallet.sign(early.text), { patience: 500 }), /does not carry the account's next nonce/)
  await assert.rejects(prepare(c, { ...borrow, amount: '20' }), /submit a Cancel/)
  await send(await prepare(c, { action: 'Cancel', signer: wallet.signer }))
  await send(early)
  assert.equal(due(), 6n)
})

test('loans have their own nonces, and wait for nothing', async t => {
  const { cluster, c, send } = await opened(t)
  const { maxFee, ...rest } = borrow
  const loan = { ...rest, action: 'Open loan', amount: '100', maxFee, collateral: '0.5', collateralPool: 'btc' } as const
  const asked = { ...loan, refundTo: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080' }
  const [first, second] = await Promise.all([prepare(c, asked), prepare(c, asked)])
  assert.notEqual(first.command.account, second.command.account)
  await send(second)
  await send(first)
  assert.ok(cluster.nonces.has(first.command.account) && cluster.nonces.has(second.command.account))
})

test('a request is not signed twice after the nodes executed it and reported INTERNAL', async t => {
  const { cluster, c, due } = await opened(t)
  const first = await prepare(c, { ...borrow, amount: '10' })
  for (const node of cluster.nodes)
    node.lie = (path, _, to) => path.startsWith('/v1/requests?') && to.writeHead(500).end('{"code":"INTERNAL","retryable":false}')
  await assert.rejects(submit(c, first, await wallet.sign(first.text), { patience: 500 }), { code: 'INTERNAL', retryable: true })
  for (const node of cluster.nodes) delete node.lie
  await assert.rejects(prepare(c, { ...borrow, amount: '10' }), { code: 'ALREADY_DONE' })
  assert.equal(due(), 5n)
})

test('concurrent requests with one idempotency key are executed once', async t => {
  const { c, due, send } = await opened(t)
  const keyed = () => prepare(c, { ...borrow, amount: '10' }, { idempotencyKey: 'invoice' })
  const results = await Promise.allSettled((await Promise.all([keyed(), keyed()])).map(send))
  assert.deepEqual(
    results.map(r => r.status),
    ['fulfilled', 'rejected'],
  )
  await assert.rejects(keyed(), e => e instanceof CofferError && e.result?.nonce === 4)
  assert.equal(due(), 5n)
})

test('nothing is submitted if the record of payments cannot be stored', async t => {
  const { cluster, c } = await opened(t)
  const update = (change: (stored: string) => string): void => assert.equal(change(''), '', 'the disk is full')
  const durable = await connect({ nodes: c.nodes, pin, payments: { update } })
  const p = await prepare(durable, { ...borrow, amount: '10' })
  await assert.rejects(submit(durable, p, await wallet.sign(p.text)), /the disk is full/)
  assert.deepEqual(cluster.posted, [])
})

test('a prepare that waits behind another follows its abort signal', { timeout: 5000 }, async t => {
  const { cluster, c } = await opened(t)
  for (const node of cluster.nodes) node.lie = path => path.startsWith('/v1/cluster?') // They never answer.
  const first = new AbortController()
  const blocked = assert.rejects(prepare(c, { ...borrow, amount: '10' }, first), { name: 'AbortError' })
  await assert.rejects(prepare(c, { ...borrow, amount: '20' }, { signal: AbortSignal.timeout(100) }), { name: 'TimeoutError' })
  first.abort()
  await blocked
})
