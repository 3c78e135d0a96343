import assert from 'node:assert/strict'
import test from 'node:test'
import { connect, statement } from '../src/index.js'
import { Cluster, pin } from './mock.js'

const id = '5f0c9a1e7b3d2c445f0c9a1e7b3d2c44'

test('a statement is the text of the file, from a node that sends one', async t => {
  const cluster = new Cluster()
  cluster.nonces.set(id, 0n)
  const file = 'time,type\n2026-01-01T00:00:00Z,deposit\n'
  const json = await cluster.add(t)
  const csv = await cluster.add(
    t,
    (path, _, to) => path.includes('/statement') && to.writeHead(200, { 'Content-Type': 'text/csv' }).end(file),
  )
  assert.equal(await statement(await connect({ nodes: [json.url, csv.url], pin }), id), file)
  await assert.rejects(statement(await connect({ nodes: [json.url], pin }), '0'.repeat(32)), { code: 'UNKNOWN_ACCOUNT' })
})

test('a statement for a period comes only from a node that confirms the period', async t => {
  const cluster = new Cluster()
  const node = (headers: object) =>
    cluster.add(
      t,
      (path, _, to) => path.includes('/statement') && to.writeHead(200, { 'Content-Type': 'text/csv', ...headers }).end(to.req.url),
    )
  const [older, newer] = [await node({}), await node({ 'X-Period': 'confirmed' })]
  const period = { from: '2024', to: new Date('2025-01-01T00:00:00+01:00') }
  const asked = await statement(await connect({ nodes: [older.url, newer.url], pin }), id, period)
  assert.match(asked, /&from=2024&to=2024-12-31T23%3A00%3A00.000Z$/)
  const c = await connect({ nodes: [older.url], pin })
  await assert.rejects(statement(c, id, period), /cannot limit a statement to a period/)
  await assert.rejects(statement(c, id, AbortSignal.abort()), { name: 'AbortError' })
})
