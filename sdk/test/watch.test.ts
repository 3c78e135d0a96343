import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { type Coffer, CofferError, connect, type Frame, watch } from '../src/index.js'
import { Cluster, type Lie, pin } from './mock.js'

async function between(t: TestContext, ...lies: (Lie | undefined)[]): Promise<{ cluster: Cluster; c: Coffer }> {
  const cluster = new Cluster()
  for (const lie of lies) await cluster.add(t, lie)
  return { cluster, c: await connect({ nodes: cluster.nodes.map(n => n.url), pin }) }
}

/** Collects the names of a stream's events, up to `last`. */
async function told(c: Coffer, after: number, last: string, at?: (name: string, frame: Frame) => unknown): Promise<string[]> {
  const out = []
  for await (const f of watch(c, ['markets'], { after })) {
    if (f.kind === 'beat') continue
    const name = f.kind === 'ledger' ? f.events.map(e => e.name).join() : f.kind
    out.push(name)
    await at?.(name, f)
    if (name === last) break
  }
  return out
}

const stream = (path: string): boolean => path.startsWith('/v1/events')

test('a node that ends loses and doubles no event', async t => {
  const { cluster, c } = await between(t, undefined, undefined, undefined)
  const { height } = cluster
  cluster.happens('one')
  cluster.happens('two')
  const seen = await told(c, height, 'six', name => {
    if (name === 'two') {
      cluster.nodes[0]!.stop()
      cluster.happens('three') // while nobody listens
    }
    if (name === 'three') cluster.happens('four')
    if (name === 'four') {
      cluster.nodes[1]!.stop()
      cluster.happens('five')
      cluster.happens('six')
    }
  })
  assert.deepEqual(seen, ['one', 'two', 'three', 'four', 'five', 'six'])
})

test('one that breaks off in the middle of a frame, or tells old events again, does neither', async t => {
  const frame = (id: number, name: string): string => `id: ${id}\nevent: ledger\ndata: {"logIndex":${id},"events":[{"name":"${name}"}]}\n\n`
  const { cluster, c } = await between(
    t,
    (path, _, to) => {
      if (!stream(path)) return
      to.writeHead(200).write(frame(101, 'one') + frame(102, 'two').slice(0, 40))
      setTimeout(() => to.destroy(), 50)
    },
    (path, _, to) => {
      if (stream(path)) to.writeHead(200).end(frame(100, 'none') + frame(101, 'one') + frame(102, 'two'))
    },
    undefined,
  )
  for (const name of ['one', 'two', 'three']) cluster.happens(name)
  assert.deepEqual(await told(c, 100, 'three'), ['one', 'two', 'three'])
})

test('a node that falls silent is left for the next, and what came meanwhile is told', { timeout: 60_000 }, async t => {
  const { cluster, c } = await between(
    t,
    (path, _, to) => {
      if (stream(path)) to.writeHead(200).write('id:100\nevent: beat\ndata: {"logIndex":100}\n\n')
    },
    undefined,
  )
  setTimeout(() => cluster.happens('one'), 200)
  const seen = await told(c, 0, 'one', (_, f) => assert.equal(f.node, cluster.nodes[1]!.url))
  assert.deepEqual(seen, ['one'])
})

test('a reset is told, and the stream goes on behind it', async t => {
  const reset = 'id:100\nevent: reset\ndata: {"asOf":102,"kept":102,"reason":"forgotten"}\n\n'
  const { cluster, c } = await between(
    t,
    (path, _, to) => {
      if (stream(path)) to.writeHead(200).end(reset)
    },
    undefined,
  )
  for (const name of ['one', 'two', 'three']) cluster.happens(name) // the snapshots taken at 102 have the first two
  assert.deepEqual(await told(c, 100, 'three'), ['reset', 'three'])
})

test('a refusal ends it, and its signal too', async t => {
  const { c } = await between(t, (path, _, to) => {
    if (stream(path)) to.writeHead(400).end('{"code": "MALFORMED", "detail": "no topic", "retryable": false}')
  })
  await assert.rejects(told(c, 0, ''), (e: unknown) => e instanceof CofferError && e.code === 'MALFORMED')
  const other = await between(t, undefined)
  const stop = new AbortController()
  let frames = 0
  for await (const _ of watch(other.c, ['markets'], { signal: stop.signal })) {
    frames++
    stop.abort()
  }
  assert.equal(frames, 1)
})
