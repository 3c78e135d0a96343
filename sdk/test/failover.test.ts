import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { account, accountOf, CofferError, connect, prepare, submit, watch } from '../src/index.js'
import { Cluster, type Lie, pin } from './mock.js'
import { testWallet } from './wallet.js'

const wallet = testWallet()
const borrow = { action: 'Borrow', signer: wallet.signer, pool: 'usdt.eth', to: wallet.address, maxFee: '6', amount: '10' } as const

const posts = '/v1/requests?'
const answers =
  (route: string, status: number, body: object): Lie =>
  (path, _, to) =>
    path.startsWith(route) && to.writeHead(status).end(JSON.stringify(body))
const fails = (route: string): Lie => answers(route, 500, { code: 'INTERNAL', retryable: false })
const rejects = answers(posts, 422, { code: 'BORROW_CAP', retryable: false })
const foreign = answers('/v1/cluster', 200, { cluster: 'other', genesis: '00', keys: [], chains: [] })
/** The node executes a posted request, but its response is lost. */
const silent: Lie = (path, _, to) => path.startsWith(posts) && to.destroy()
const healthy: Lie = () => undefined

/** Starts one node for each behavior, and signs a borrow with nonce 4. */
async function signed(t: TestContext, ...behaviors: Lie[]) {
  const cluster = new Cluster()
  for (const behavior of behaviors) await cluster.add(t, behavior)
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  const id = accountOf(c, wallet.signer)
  cluster.nonces.set(id, 4n)
  const request = await prepare(c, borrow)
  const signature = await wallet.sign(request.text)
  const become = (...next: Lie[]): void => {
    for (const [i, lie] of next.entries()) cluster.nodes[i]!.lie = lie
  }
  const send = (patience = 60_000) => submit(c, request, signature, { patience })
  /** Has the first node execute the request and lose the response. */
  const lose = async (): Promise<void> => {
    become(silent)
    await assert.rejects(send(0), { retryable: true })
    assert.equal(cluster.nonces.get(id), 5n)
  }
  return { c, cluster, id, become, send, lose }
}

const withholdsProofs: Lie = (path, _, to) => path.includes('/proof') && to.writeHead(404).end('{"code":"UNKNOWN_PROOF","retryable":false}')
/** The node denies every execution. */
const denies: Lie = (...call) =>
  withholdsProofs(...call) ||
  rejects(...call) ||
  (!call[0].includes('preview') && answers('/v1/requests/', 200, { phase: 'applied', code: 'BORROW_CAP' })(...call))
const soon = () => ({ signal: AbortSignal.timeout(1500) })

// node/api/client/histories_test.go tests the SDK against the real ledger.
describe('a signed request', { concurrency: true }, () => {
  for (const [name, fault, later] of [
    ['once reported INTERNAL for /v1/cluster', fails('/v1/cluster'), healthy],
    ['keeps reporting INTERNAL', fails(posts), fails(posts)],
  ] as const)
    test(`is reported as rejected if the other node ${name}`, async t => {
      const { c, cluster, become, send } = await signed(t, healthy, fault)
      cluster.refuses = () => 'BORROW_CAP'
      become(healthy, later)
      await assert.rejects(send(), { code: 'BORROW_CAP' })
      assert.equal((await prepare(c, borrow)).command.nonce, 5n)
    })

  test('is not released on the word of one node and a node of another cluster', async t => {
    const { c, send } = await signed(t, denies, foreign)
    await assert.rejects(send(), { code: 'BORROW_CAP' })
    await assert.rejects(prepare(c, borrow, soon()), { name: 'TimeoutError' })
  })

  for (const status of [403, 504])
    test(`is remembered after the proxies of both nodes respond with status ${status}`, async t => {
      const proxy = answers(posts, status, { code: 'GatewayError' })
      const { c, become, send } = await signed(t, proxy, proxy)
      await assert.rejects(send(3000), { code: 'NO_ANSWER' })
      become(healthy, healthy)
      await assert.rejects(prepare(c, borrow), { code: 'ALREADY_DONE' })
    })

  test('is remembered while only a node of another cluster responds', async t => {
    const { c, become, send } = await signed(t, silent, foreign)
    await assert.rejects(send(1000), { code: 'NO_ANSWER' })
    become(healthy)
    await assert.rejects(prepare(c, borrow), { code: 'ALREADY_DONE' })
  })

  test('is reported once as executed, although one node denies it', async t => {
    const { c, become, lose } = await signed(t, healthy, healthy)
    await lose()
    c.link.at = 0
    become(denies, healthy)
    await assert.rejects(prepare(c, borrow), e => e instanceof CofferError && e.code === 'ALREADY_DONE' && e.result?.nonce === 4)
    assert.equal((await prepare(c, borrow)).command.nonce, 5n)
  })

  test('is resolved with the help of a node that once refused to identify itself', async t => {
    const { c, cluster, become, lose } = await signed(t, healthy, answers('/v1/cluster', 403, { code: 'FORBIDDEN', retryable: false }))
    cluster.refuses = () => 'BORROW_CAP'
    await lose()
    become(healthy, healthy)
    assert.equal((await prepare(c, borrow)).command.nonce, 5n)
  })

  test('goes to the second node next, although a concurrent read changes the preferred node', async t => {
    const { c, id, become, send } = await signed(t, healthy, healthy)
    let turns = 0
    become(async (path, answer, to) => {
      if (!path.startsWith(posts)) return to.destroy()
      turns++
      await account(c, id)
      return silent(path, answer, to)
    })
    assert.equal((await send()).phase, 'applied')
    assert.equal(turns, 1)
  })
})

describe('a node that claims an old protocol version and proves nothing', { concurrency: true }, () => {
  const claimsOldVersion: Lie = (path, answer, to) => {
    if (path.startsWith('/v1/cluster')) answer.ledgerVersion = 1
    return denies(path, answer, to)
  }

  for (const [name, nodes] of [
    ['alone', [claimsOldVersion]],
    ['with an accomplice', [claimsOldVersion, claimsOldVersion]],
  ] as const) {
    test(`cannot have a payment signed again ${name}`, async t => {
      const { c, cluster, id, become, send } = await signed(t, ...nodes)
      await assert.rejects(send(), { code: 'BORROW_CAP' })
      assert.equal(cluster.nonces.get(id), 5n, 'the payment was executed')
      const waiting = assert.rejects(prepare(c, borrow, soon()), { name: 'TimeoutError' })
      assert.equal((await prepare(c, { action: 'Cancel', signer: wallet.signer })).command.nonce, 5n, 'other requests do not wait')
      await waiting
      become(healthy)
      await assert.rejects(prepare(c, borrow), { code: 'ALREADY_DONE' })
    })

    test(`cannot have a payment signed with a far nonce ${name}`, async t => {
      const { c, cluster, id } = await signed(t, ...nodes)
      cluster.nonces.set(id, 1_000_000_000n)
      await assert.rejects(prepare(await connect(c), borrow, soon()), { name: 'TimeoutError' })
    })
  }
})

test('a stored record with a far nonce blocks payments until it is removed', async t => {
  const { c, cluster, id } = await signed(t, healthy)
  const { text } = await prepare(await connect(c), borrow)
  let record = JSON.stringify([{ text: text.replace('Nonce: 4\n', 'Nonce: 1000000000\n') }])
  const update = (change: (stored: string) => string): void => {
    record = change(record)
  }
  const restarted = await connect({ nodes: c.nodes, pin: { ...pin, protocol: 6 }, payments: { update } })
  await assert.rejects(prepare(restarted, borrow), { code: 'FAR_NONCE', message: /remove it from the record of payments/ })
  record = ''
  assert.equal((await prepare(restarted, borrow)).command.nonce, cluster.nonces.get(id))
})

test('a node that waits for the migration is skipped, and its error is retryable', async t => {
  const problem = { code: 'UNAVAILABLE', detail: 'this node is waiting for the cluster to migrate', retryable: true }
  const waits: Lie = (...call) => !call[0].startsWith('/v1/genesis') && answers('/v1/', 503, problem)(...call)
  const { c, id, become, send } = await signed(t, waits, healthy)
  c.link.at = 0
  const stream = watch(c, ['markets'])
  assert.equal((await stream.next()).value?.node, c.nodes[1])
  await stream.return()
  assert.equal((await send()).phase, 'applied')

  become(waits, waits)
  const error = { code: 'UNAVAILABLE', message: problem.detail, retryable: true }
  await assert.rejects(account(c, id), error)
  await assert.rejects(connect({ nodes: c.nodes }), error)
  become(healthy, waits)
  assert.equal((await account(c, id)).nextNonce, 5)
})

test('watch tries the next node after INTERNAL', async t => {
  const { c, cluster } = await signed(t, fails('/v1/events'), healthy)
  const stream = watch(c, ['markets'])
  const first = await stream.next()
  await stream.return()
  assert.equal(first.value?.node, cluster.nodes[1]!.url)
})
