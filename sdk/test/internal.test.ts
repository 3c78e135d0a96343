import assert from 'node:assert/strict'
import test from 'node:test'
import { accountOf, connect, prepare, submit } from '../src/index.js'
import { Cluster, pin } from './mock.js'
import { testWallet } from './wallet.js'

const wallet = testWallet()
const borrow = { action: 'Borrow', signer: wallet.signer, pool: 'usdt.eth', to: wallet.address, maxFee: '6', amount: '10' } as const
const internal = '{"code":"INTERNAL","retryable":false}'

for (const [name, route, recovers] of [
  ['a node that once reported INTERNAL for /v1/cluster does not block the signer', '/v1/cluster', true],
  ['a logged rejection is reported while the other node keeps reporting INTERNAL', '/v1/requests?', false],
] as const)
  test(name, async t => {
    const cluster = new Cluster()
    await cluster.add(t)
    const second = await cluster.add(t, (path, _, to) => path.startsWith(route) && to.writeHead(500).end(internal))
    const c = await connect({ nodes: cluster.nodes.map(n => n.url), pin })
    cluster.nonces.set(accountOf(c, wallet.signer), 4n)
    const first = await prepare(c, borrow)
    if (recovers) delete second.lie
    cluster.refuses = () => 'BORROW_CAP'

    // The patience exceeds the 20 seconds that the SDK waits for a second node.
    const submitted = await submit(c, first, await wallet.sign(first.text), { patience: 25_000 }).catch(e => e.code)
    const next = await prepare(c, borrow).then(
      p => p.command.nonce,
      e => e.code,
    )
    assert.deepEqual({ submitted, next }, { submitted: 'BORROW_CAP', next: 5n })
  })
