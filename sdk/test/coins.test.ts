import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { inCoins, scaled } from '../src/coins.js'
import { toDecimal, toUnits } from '../src/index.js'

test('amounts are read as people write them, and refused with their cause', () => {
  assert.deepEqual(
    ['4000.5', ' 0.000001', '12', '007.10'].map(s => toUnits(s, 6)),
    [4000500000n, 1n, 12000000n, 7100000n],
  )
  for (const bad of ['', '.', '1..', '.5', '1,5', '1e3', '-1', '0x10', '1 000', 'max', '1'.repeat(50)])
    assert.throws(() => toUnits(bad, 6), /write it like/, bad)
  assert.throws(() => toUnits('0.0000001', 6), /7 decimal places, but at most 6/)
  assert.deepEqual(
    [toDecimal(4000500000n, 6), toDecimal('100', 0), toDecimal('1000000', 6), toDecimal(-5n, 2), toDecimal(5n, 2, true)],
    ['4000.5', '100', '1', '-0.05', '0.05'],
  )
})

test('every number of the API that has a unit comes in whole coins, dollars and rates', () => {
  const document = JSON.parse(readFileSync(new URL('../../openapi.json', import.meta.url), 'utf8'))
  const left = []
  for (const [type, schema] of Object.entries<{ properties?: Record<string, { type?: unknown; description?: string }> }>(
    document.components.schemas,
  )) {
    if (type === 'RenderRequest') continue // It is only sent to nodes.
    for (const [name, p] of Object.entries(schema.properties ?? {})) {
      const unit = /base units|USD with|USD ·|WAD|RAY/.test(p.description ?? '') && [p.type].flat().includes('string')
      if (name === 'units') continue // Nobody knows the decimals of an unlisted token.
      if (unit && !scaled(name)) left.push(`${type}.${name}: ${p.description}`)
    }
  }
  assert.deepEqual(left, [])
})

test('the decimals are those of the genesis, whatever a node says', () => {
  const btc = { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', caip2: '', token: '', stable: false, pool: true }
  const usdt = { ...btc, id: 'usdt.eth', decimals: 6 }
  const loan = { amount: '12000000000', pool: 'usdt.eth', collateral: '50000000', collateralPool: 'btc', maxFee: '6000000' }
  assert.deepEqual(
    inCoins(
      { btc, 'usdt.eth': usdt },
      { decimals: 2, health: [{ pool: 'btc', decimals: 3, supplied: '5', suspense: { amount: '7' } }], loan },
    ),
    {
      decimals: 2,
      health: [{ pool: 'btc', decimals: 8, supplied: '0.00000005', suspense: { amount: '0.00000007' } }],
      loan: { ...loan, amount: '12000', collateral: '0.5', maxFee: '6' },
    },
  )
})

test('the fee of a return has the decimals of its pool, and its amount stays in base units', () => {
  const eth = { id: 'eth', symbol: 'ETH', decimals: 18, chain: 'eth', caip2: '', token: '', stable: false, pool: true }
  const assets = { eth, 'usdt.eth': { ...eth, id: 'usdt.eth', decimals: 6 } }
  const tokenReturn = { feePool: 'usdt.eth', fee: '1500000', units: '7000' }
  assert.deepEqual(inCoins(assets, { asset: 'eth', tokenReturn }).tokenReturn, { ...tokenReturn, fee: '1.5' })
})

test('changes of balances keep their sign', () => {
  const btc = { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', caip2: '', token: '', stable: false, pool: true }
  const row = { pool: 'btc', suppliedChange: '-42860000', owedChange: '5' }
  assert.deepEqual(inCoins({ btc }, row), { pool: 'btc', suppliedChange: '-0.4286', owedChange: '0.00000005' })
})

test('the health that people read is the one that programs judge by', () => {
  const said = { healthFactor: '9', healthFactorShown: '9.99' }
  assert.deepEqual(inCoins({}, said), { healthFactor: '0.000000000000000009', healthFactorShown: '0.00' })
})

test('text in place of an amount is refused, even if its asset is unknown', () => {
  for (const amount of ['0.5&r=https://pay.invalid/1', '1 to another address', ['1 to another address']])
    assert.throws(() => inCoins({}, { deposit: { amount } }), /text in place of the amount/)
  const valid = { requested: 'max', nextKey: { missing: ['node1'] } }
  assert.deepEqual(inCoins({}, valid), valid)
})
