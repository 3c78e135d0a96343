// Loans and nonces beside one node that lies, lags or is down.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accountId, accountOf, connect, loanId, loansOf, prepare, submit } from '../src/index.js'
import { Cluster, type Lie, pin } from './mock.js'

const signer = 'eip155:1337:0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf'
const loan = loanId(pin.cluster, signer, 0n)
const linked = 'ab'.repeat(16)

const lists =
  (accounts: string[], loans: string[]): Lie =>
  (path, _, to) =>
    path.startsWith('/v1/wallets/') && to.end(JSON.stringify({ accounts, loans }))

const ids = (loans: { id: string }[]): string[] => loans.map(a => a.id)

test('loansOf lists the loans of a linked wallet while one of two nodes is down', async t => {
  const cluster = new Cluster()
  cluster.nonces.set(loan, 1n)
  const [up, down] = [await cluster.add(t, lists([linked], [loan])), await cluster.add(t)]
  down.stop()
  const c = await connect({ nodes: [up.url, down.url], pin })
  assert.deepEqual(ids(await loansOf(c, signer)), [loan])
})

test("the last of four nodes cannot block a wallet's loans by denying its link", async t => {
  const cluster = new Cluster()
  cluster.nonces.set(loan, 1n)
  for (let i = 0; i < 3; i++) await cluster.add(t, lists([linked], [loan]))
  await cluster.add(t, lists([], [loan]))
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  assert.deepEqual(ids(await loansOf(c, signer)), [loan])
})

test('a node that reported a false log index cannot choose the next nonce', async t => {
  const cluster = new Cluster()
  await cluster.add(t, (path, answer) => {
    if (path.startsWith('/v1/requests?')) answer.logIndex = 1e12
    if (answer?.nextNonce === 1) answer.nextNonce = 2
  })
  // An honest node does not answer for a log index that it has not reached.
  const honest: Lie = (path, _, to) =>
    Number(new URLSearchParams(path.split('?')[1]).get('minIndex')) > cluster.height &&
    to.writeHead(503).end(JSON.stringify({ code: 'BEHIND', retryable: true }))
  for (let i = 0; i < 3; i++) await cluster.add(t, honest)
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  await submit(c, await prepare(c, { action: 'Open account', signer }), { scheme: 'eip191', signature: '00' })
  assert.equal(cluster.nonces.get(accountOf(c, signer)), 1n)
  const next = await prepare(c, { action: 'Withdraw', signer, pool: 'usdt.eth', amount: '100', to: signer, maxFee: '2' }).then(
    p => p.command.nonce,
    e => e.code,
  )
  assert.ok([1n, 'NODES_DISAGREE', 'NO_ANSWER'].includes(next), `the withdrawal has the nonce ${next}, and three honest nodes say 1`)
})

test('an honest node that is behind does not block the next request', async t => {
  const cluster = new Cluster()
  const own = accountOf(await connect({ nodes: [(await cluster.add(t)).url], pin }), signer)
  cluster.nonces.set(own, 1n)
  const stuck = cluster.height
  await cluster.add(t, (path, answer, to) => {
    if (Number(new URLSearchParams(path.split('?')[1]).get('minIndex')) > stuck)
      return to.writeHead(503).end(JSON.stringify({ code: 'BEHIND', retryable: true }))
    if (path.startsWith(`/v1/accounts/${own}`)) answer.nextNonce = 1
    return false
  })
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  const asked = { action: 'Withdraw', signer, pool: 'usdt.eth', amount: '100', to: signer, maxFee: '2' } as const
  await submit(c, await prepare(c, asked), { scheme: 'eip191', signature: '00' })
  assert.equal((await prepare(c, asked)).command.nonce, 2n)
})

test('after a rejection, one node cannot skip the nonce that the rejected request may still use', async t => {
  const cluster = new Cluster()
  cluster.nonces.set(accountId(pin.cluster, signer), 1n)
  let rejected = false
  const rejects: Lie = (path, _, to) => {
    if (!path.startsWith('/v1/requests?')) return false
    rejected = true
    cluster.nonces.set(accountId(pin.cluster, signer), 1n)
    return to.writeHead(422).end(JSON.stringify({ code: 'HEALTH_FACTOR', retryable: false, logIndex: 1e12 }))
  }
  await cluster.add(t, (path, answer, to) => {
    if (rejected && answer?.nextNonce) answer.nextNonce = 2
    return rejects(path, answer, to)
  })
  await cluster.add(t, (path, answer, to) =>
    Number(new URLSearchParams(path.split('?')[1]).get('minIndex')) > cluster.height
      ? to.writeHead(503).end(JSON.stringify({ code: 'BEHIND', retryable: true }))
      : rejects(path, answer, to),
  )
  const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
  const asked = { action: 'Withdraw', signer, pool: 'usdt.eth', amount: '100', to: signer, maxFee: '2' } as const
  await assert.rejects(submit(c, await prepare(c, asked), { scheme: 'eip191', signature: '00' }), { code: 'HEALTH_FACTOR' })
  assert.equal((await prepare(c, asked)).command.nonce, 1n)
})
