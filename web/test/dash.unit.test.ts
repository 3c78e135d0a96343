import assert from 'node:assert/strict'
import test from 'node:test'
import { claimables, type Holding, summary, totals, transfers } from '../src/lib/portfolio.ts'
import { callsPerSecond, Rounds } from '../src/lib/rounds.ts'
import type { Pool } from '../src/lib/types.ts'

const coins = { btc: { symbol: 'BTC', decimals: 8 }, 'usdt.eth': { symbol: 'USDT', decimals: 6 } }
const pools = Object.entries(coins).map(([id, coin]) => ({ id, ...coin, minWithdraw: '0', payoutFee: { fee: '0.001' } })) as Pool[]
const terms = { phase: 'GRANTED', pool: 'usdt.eth', amount: '1000', collateralPool: 'btc', collateral: '0.5' }

function holding(loan: object | undefined, btc: object, usdt: object, activities: object[] = []): Holding {
  const empty = { supplied: '0', collateral: '0', owed: '0', suppliedValue: '0', owedValue: '0' }
  const positions = [
    { pool: 'btc', ...coins.btc, ...empty, ...btc },
    { pool: 'usdt.eth', ...coins['usdt.eth'], ...empty, ...usdt },
  ]
  return { account: { id: 'a', loan, health: { positions, healthFactorShown: null, unknown: 'PRICE_STALE' } }, activities } as Holding
}
const offered = (h: Holding) => claimables(h, pools).map(row => `${row.name} ${row.amount} ${row.action}`)

test('a loan stays in view while anything is left in it', () => {
  const overpaid = holding(terms, {}, { supplied: '100' })
  assert.deepEqual(offered(overpaid), ['Overpayment 100 Withdraw'])
  assert.deepEqual(offered(holding(terms, { supplied: '0.5' }, {})), ['Collateral 0.5 Withdraw'])
  const suspended = { suspense: { amount: '0.1', reason: 'SUPPLY_CAP' } }
  for (const loan of [terms, undefined]) assert.deepEqual(offered(holding(loan, suspended, {})), ['Suspended deposit 0.1 Claim'])
  const closed = [overpaid, holding(terms, suspended, {}), holding(terms, {}, {})].map(h => summary(h.account)?.closed)
  assert.deepEqual(closed, [false, false, true])
})

test('collateral that backs a debt or a waiting loan is not offered for withdrawal', () => {
  assert.deepEqual(offered(holding(terms, { supplied: '0.5' }, { owed: '1' })), [])
  assert.deepEqual(offered(holding({ ...terms, phase: 'WAITING' }, { supplied: '0.2' }, {})), [])
})

test('the totals of an escrow loan include its bitcoin', () => {
  const { account } = holding(undefined, {}, { owed: '1', owedValue: '0.25' })
  const escrowed = { ...account, escrow: { balance: '0.5' } } as Holding['account']
  assert.deepEqual(totals(escrowed, [{ id: 'btc', price: { low: '50000' } }] as Pool[]), { supplied: '25000', owed: '0.25' })
})

test('each unfinished transfer is listed once', () => {
  const h = holding(terms, {}, {}, [
    { id: 'inflow:a', kind: 'repay', status: 'processing', state: 'SWEEPING', inflow: 'a', outflow: 7 },
    { id: 'outflow:7', kind: 'other', status: 'processing', outflow: 7 },
    { id: 'outflow:8', kind: 'withdraw', status: 'action_required', outflow: 8 },
    { id: 'outflow:9', kind: 'borrow', status: 'completed', paid: true, outflow: 9 },
    { id: 'inflow:b', kind: 'supply', status: 'action_required', state: 'SUSPENSE', inflow: 'b' },
    { id: 'loan:a', kind: 'loan', status: 'processing' },
  ])
  assert.deepEqual(
    transfers(h).map(a => a.id),
    ['inflow:a', 'outflow:8'],
  )
})

test('a page stays within its budget of calls however many events arrive', t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  for (const callsPerRound of [1, 8, 60]) {
    let calls = 0
    const rounds = new Rounds(
      () => calls,
      () => {
        calls += callsPerRound
      },
    )
    for (let millis = 0; millis < 60_000; millis += 10) {
      rounds.request()
      t.mock.timers.tick(10)
    }
    assert.ok(calls <= 60 * callsPerSecond + callsPerRound, `${calls} calls in a minute`)
    assert.ok(calls >= 50 * Math.min(callsPerRound, callsPerSecond), `only ${calls} calls in a minute`)
  }
})

test('the list of loans names a partial liquidation, and that of an escrow', () => {
  const { account, activities } = holding(terms, { supplied: '0.1' }, { owed: '1' }, [{ kind: 'liquidated' }])
  assert.equal(summary(account, activities)?.state, 'Active, after a liquidation')
  for (const balance of ['0', '0.1']) {
    const escrow = { phase: 'CLOSED', ending: 'collected', balance, releasable: balance, terms: { asset: 'usdt.eth' } }
    assert.equal(summary({ ...account, escrow } as Holding['account'])?.state, 'Liquidated')
  }
})
