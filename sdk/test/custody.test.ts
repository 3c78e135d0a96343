import assert from 'node:assert/strict'
import test from 'node:test'
import { inCoins } from '../src/coins.js'
import { accountOf, connect, prepare } from '../src/index.js'
import { parse } from '../src/text.js'
import { Cluster, pin } from './mock.js'

test('Take custody names no pool, and its amounts are in BTC', async t => {
  const cluster = new Cluster()
  const c = await connect({ nodes: [(await cluster.add(t)).url], pin })
  const to = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
  cluster.nonces.set(accountOf(c, to), 1n)
  const { text, command } = await prepare(c, { action: 'Take custody', signer: to, amount: '1', to })
  assert.ok(text.includes(`Action: Take custody\nAmount: 1.00000000 BTC\nTo: ${pin.chains.btc}:${to}\nMax fee: 0.02000000 BTC\n`), text)
  assert.deepEqual({ ...parse(c.grammar, text), expires: command.expires }, command)

  const coin = { pool: 'btc', amount: '9999000', owed: '10000000', collateralValue: '1200000000000' }
  assert.deepEqual(inCoins(c.assets, { pool: 'btc', custodyRoom: '20000000', minimum: '1000000', placements: [coin] }), {
    pool: 'btc',
    custodyRoom: '0.2',
    minimum: '0.01',
    placements: [{ pool: 'btc', amount: '0.09999', owed: '0.1', collateralValue: '12000' }],
  })
})
