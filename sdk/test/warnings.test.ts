import assert from 'node:assert/strict'
import test from 'node:test'
import { connect, watch } from '../src/index.js'
import { Cluster, pin } from './mock.js'

test('watch asks for warning levels and yields health frames in decimals', async t => {
  const cluster = new Cluster()
  const asked: (string | null)[] = []
  const node = await cluster.add(t, (path, _, to) => {
    if (!path.startsWith('/v1/events')) return undefined
    asked.push(new URLSearchParams(path.split('?')[1]).get('levels'))
    const data = { levelBps: 13_000, healthFactor: '1250000000000000000', liquidationPrices: [{ liquidationPrice: '2500000000000' }] }
    to.writeHead(200, { 'Content-Type': 'text/event-stream' })
    to.end(`event: health\ndata: ${JSON.stringify(data)}\n\n`)
    return undefined
  })
  const c = await connect({ nodes: [node.url], pin })
  for (const options of [{}, { levels: [1.3, '1.1'] }, { levels: [] }]) {
    for await (const f of watch(c, ['account:5f0c9a1e7b3d2c445f0c9a1e7b3d2c44'], options)) {
      assert.ok(f.kind === 'health')
      assert.deepEqual([f.levelBps, Number(f.healthFactor), Number(f.liquidationPrices?.[0]?.liquidationPrice)], [13_000, 1.25, 25_000])
      break
    }
  }
  assert.deepEqual(asked, [null, '1.3,1.1', 'none'])
})
