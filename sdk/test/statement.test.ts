import assert from 'node:assert/strict'
import test from 'node:test'
import { connect, statement } from '../src/index.js'
import { Cluster, type Lie, pin } from './mock.js'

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

test('a statement can be limited to a period', async t => {
  const echoes: Lie = (path, _, to) => path.includes('/statement') && to.writeHead(200, { 'Content-Type': 'text/csv' }).end(path)
  const c = await connect({ nodes: [(await new Cluster().add(t, echoes)).url], pin })
  const asked = await statement(c, id, { from: '2024', to: new Date('2025-01-01T00:00:00+01:00') })
  assert.match(asked, /&from=2024&to=2024-12-31T23%3A00%3A00.000Z$/)
  await assert.rejects(statement(c, id, AbortSignal.abort()), { name: 'AbortError' })
})
