import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Asset, health, type Pool, toUnits } from 'coffer-sdk'
import { readLink } from 'coffer-sdk/link.ts'
import { earningsOf } from '../src/lib/earnings.ts'
import { rating } from '../src/lib/health.ts'
import { paymentLink } from '../src/lib/payment.ts'
import { credited, healthAfter } from '../src/lib/position.ts'
import { amountToRestore, pendingChanges } from '../src/lib/rescue.ts'
import { balanceRows } from '../src/lib/story.ts'
import type { Schemas } from '../src/lib/types.ts'

const pool = (id: string, decimals: number, usd: number, more = {}) =>
  ({
    id,
    decimals,
    price: { low: `${usd}`, high: `${usd}` },
    liquidationThresholdBps: 8000,
    ltvBps: 7500,
    minDeposit: '0',
    ...more,
  }) as Pool
const usdt = pool('usdt.eth', 6, 1, { depositFee: '3' })

/** A loan of 7,400 USDT against 0.2 BTC. `told` replaces parts of the health that a node reports. */
function loan(btc: Pool, { supplied = '0.2', incoming = '0', told = {} } = {}) {
  const positions = [
    { pool: 'btc', supplied, collateral: '0.2', owed: '0' },
    { pool: usdt.id, supplied: '0', collateral: '0', owed: '7400', fullRepay: '7405', repayment: { incoming } },
  ]
  const estimate = health([{ pool: btc, amount: '0.2' }], [{ pool: usdt, amount: '7400' }])
  return { health: { ...estimate, positions, ...told } } as unknown as Schemas['Account']
}

function advice(btc: Pool, account: Schemas['Account'], activities: object[] = []) {
  const pools = [btc, usdt]
  const pending = pendingChanges(account, activities as Schemas['Activity'][], pools, () => ({ delayed: false })).timely
  return [amountToRestore('add', btc, account, pools, pending), amountToRestore('repay', usdt, account, pools, pending)]
}

const bitcoin = (more = {}) => pool('btc', 8, 45_000, more)

test('either suggested transfer restores a good health factor after its fee, and little more', () => {
  for (let usd = 20_000; usd < 55_000; usd += 1237) {
    const btc = pool('btc', 8, usd)
    const account = loan(btc)
    const [add = '', repay = ''] = advice(btc, account)
    for (const change of [
      { pool: 'btc', collateral: toUnits(add, 8) },
      { pool: usdt.id, owed: -credited(repay, '3', 6) },
    ])
      assert.match(healthAfter(account.health, [btc, usdt], [change]) ?? '', /^1\.5[12]$/, `${add} or ${repay} at ${usd}`)
  }
})

test('a transfer that is on its way reduces both suggestions, unless the pool would suspend it', () => {
  const sent = [{ kind: 'supply', pool: 'btc', state: 'SEEN', amount: '0.1' }]
  assert.deepEqual(advice(bitcoin(), loan(bitcoin())), ['0.111', '2640'])
  assert.deepEqual(advice(bitcoin(), loan(bitcoin()), sent), ['0.0104', '251'])
  assert.deepEqual(advice(bitcoin(), loan(bitcoin(), { supplied: '0.3' })), ['0.0104', '251'])
  assert.deepEqual(advice(bitcoin(), loan(bitcoin(), { incoming: '2640' })), [undefined, undefined])
  for (const full of [{ maxDeposit: '0.05' }, { frozen: true }])
    assert.deepEqual(advice(bitcoin(full), loan(bitcoin()), sent), ['0.111', '2640'])
})

test('a suggestion respects the minimum and the debt, follows a worse reported factor, and needs prices', () => {
  assert.equal(advice(bitcoin({ minDeposit: '0.5' }), loan(bitcoin()))[0], '0.5')
  assert.equal(advice(pool('btc', 8, 1), loan(pool('btc', 8, 1)))[1], '7405')
  assert.equal(advice(bitcoin(), loan(bitcoin(), { told: { healthFactor: '0.755' } }))[0], '0.2')
  assert.deepEqual(advice(bitcoin(), loan(bitcoin(), { told: { unknown: 'PRICE_STALE' } })), [undefined, undefined])
})

test('the words for health change at the warning levels', () => {
  assert.deepEqual(['0.97', '1.19', '1.20', '1.49', '1.50', '1,200.00'].map(rating), ['danger', 'danger', 'fair', 'fair', 'good', 'good'])
})

test('a link on Solana names its token, and neither a test network nor an ERC-20 token gets one', () => {
  const address = 'TYJNCoJGU8MVXHbXXourkwddqv5PjB19vTiSNqxbzh2'
  const token = 'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v'
  const usdc = { caip2: 'solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp', chain: 'sol', symbol: 'USDC', decimals: 6, token } as Asset
  const link = paymentLink(usdc, address, '12.5') ?? ''
  assert.equal(link, `solana:${address}?amount=12.5&spl-token=${token}`)
  assert.equal(readLink(link, usdc, '12.5').address, address)
  for (const caip2 of ['solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1', 'eip155:1', 'icp:mainnet'])
    assert.equal(paymentLink({ ...usdc, caip2 }, address, '1'), undefined)
})

test('earnings leave out rounding, and name a loss', () => {
  const position = { pool: 'usdt.eth', supplied: '12000', supplyApy: '0.05', decimals: 6 }
  const of = (interest: string, loss: string) => {
    const lines = [
      { kind: 'interest', amount: interest },
      { kind: 'loss', amount: loss },
    ]
    return earningsOf(position, { balances: [{ side: 'collateral', pool: 'usdt.eth', lines }] } as Schemas['Summary'])
  }
  assert.deepEqual(of('3.5', '-20'), { earned: '3.5', lost: '20', monthly: '48.889485' })
  assert.deepEqual([of('-0.000001', '0').earned, earningsOf(position, undefined).earned], ['0', undefined])
})

test('rounding has no row of its own, and the rows still add up', () => {
  const rowsOf = (...lines: [string, string][]) =>
    balanceRows({ side: 'collateral', lines: lines.map(([kind, amount]) => ({ kind, amount })) } as Schemas['SummaryBalance'], 8)
  const { rows, total } = rowsOf(['deposited', '0.2'], ['interest', '-0.00000001'], ['withdrawn', '-0.19999999'])
  assert.deepEqual([...rows.map(row => row.amount), total], ['0.20000000', '−0.20000000', '0.00000000'])
  assert.equal(rowsOf(['deposited', '0.2'], ['interest', '-0.01']).total, '0.19000000')
})

test('an escrow loan that is due still needs its rest after a partial repayment', () => {
  const positions = [{ pool: usdt.id, supplied: '0', collateral: '0', owed: '7000', fullRepay: '5005' }]
  const told = { healthFactor: '1.1', healthFactorShown: '1.10', collateralValue: '10000', debtValue: '7000', positions }
  const account = { health: told, escrow: { height: 200, dueHeight: 100 } } as unknown as Schemas['Account']
  const pending = [{ pool: usdt.id, owed: -2_000_000_000n }]
  assert.equal(amountToRestore('repay', usdt, account, [usdt], []), '5005')
  assert.equal(amountToRestore('repay', usdt, account, [usdt], pending), '5005')
})
