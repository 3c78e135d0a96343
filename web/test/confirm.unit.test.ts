import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Coffer } from 'coffer-sdk'
import { Traffic } from 'coffer-sdk/traffic.ts'
import { agreedTerms } from '../src/lib/confirm.ts'
import { search } from '../src/lib/search.ts'

const [own, stranger] = ['ab'.repeat(16), 'cd'.repeat(16)]
const unconfirmed = { code: 'NODES_DISAGREE' }

/** A client whose nodes each give one answer to every call. A node without an answer is down. */
function client(t: TestContext, ...answers: (object | undefined)[]): Coffer {
  const nodes = answers.map((_, i) => `http://127.0.0.1:${7001 + i}`)
  t.mock.method(globalThis, 'fetch', async (url: string) => {
    const answer = answers[nodes.indexOf(new URL(url).origin)]
    if (!answer) throw new Error('the node is down')
    return Response.json(answer)
  })
  const vouched = new Map(nodes.map(node => [node, Promise.resolve()]))
  return {
    nodes,
    assets: {},
    link: { epoch: { number: 1, f: 1, proven: true }, at: 0, seen: 0, vouched, traffic: new Traffic() },
  } as unknown as Coffer
}

test('one node cannot lead a search to the account of a stranger', async t => {
  const finds = (id: string) => ({ finds: [{ kind: 'account', id, account: id }] })
  assert.equal(await search(client(t, finds(stranger), finds(own), finds(own)), own), `#/account/${own}`)
  await assert.rejects(search(client(t, finds(stranger), undefined), own), { code: 'NO_ANSWER' })
  assert.equal(await search(client(t, finds(own), undefined, finds(stranger), finds(own)), own), `#/account/${own}`)
  assert.equal(await search(client(t, finds(own)), own), `#/account/${own}`)
})

const signed = {
  collateralPool: 'btc',
  collateral: '1',
  pool: 'eth',
  amount: '2',
  to: 'payout',
  refundTo: 'return',
  overpaymentTo: 'excess',
}
const loan = ({ overpaymentTo, ...rest }: typeof signed) => ({
  id: own,
  loan: { ...rest, autoReturn: { overpayment: { to: overpaymentTo } } },
})

test('one node can neither replace nor hide the terms of a loan', async t => {
  for (const field of Object.keys(signed)) {
    const lie = loan({ ...signed, [field]: '7' })
    assert.deepEqual(await agreedTerms(client(t, lie, loan(signed), undefined, loan(signed)), own), signed)
    await assert.rejects(agreedTerms(client(t, lie, loan(signed), undefined), own), unconfirmed)
  }
  assert.deepEqual(await agreedTerms(client(t, { id: own }, loan(signed), loan(signed)), own), signed)
  assert.deepEqual(await agreedTerms(client(t, loan(signed)), own), signed)
})

test('two nodes cannot replace the terms of a loan where f is 2', async t => {
  const [lie, truth] = [loan({ ...signed, to: 'thief' }), loan(signed)]
  const c = client(t, lie, lie, truth, truth, truth)
  c.link.epoch.f = 2
  assert.deepEqual(await agreedTerms(c, own), signed)
})

test('a false log index does not keep honest nodes from confirming the terms', async t => {
  const c = client(t, loan(signed), loan(signed))
  c.link.seen = 1e12
  t.mock.method(globalThis, 'fetch', async (url: string) =>
    url.includes('minIndex') ? Response.json({ code: 'TIMEOUT', retryable: true }, { status: 503 }) : Response.json(loan(signed)),
  )
  assert.deepEqual(await agreedTerms(c, own), signed)
})

test("a transaction that paid into several accounts does not lead to a stranger's", async t => {
  const paid = (...accounts: string[]) => ({ finds: accounts.map(account => ({ kind: 'inflow', account })) })
  const txid = 'ef'.repeat(32)
  await assert.rejects(search(client(t, paid(stranger, own), paid(stranger, own)), txid), /several accounts/)
  assert.equal(await search(client(t, paid(own, own), paid(own, own)), txid), `#/account/${own}`)
})
