import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { costOf } from '../src/lib/cost.ts'
import { needsConsent, riskOf } from '../src/lib/loan-risk.ts'
import { plot } from '../src/lib/price-history.ts'
import type { Quote } from '../src/lib/quote.ts'
import { suggestedLoan } from '../src/lib/suggested-loan.ts'

const rateModel = { baseRateBps: 200, optimalUtilisationBps: 8000, slope1Bps: 600, slope2Bps: 6000 }
const pool = (id: string, usd: string, more: object = {}) =>
  ({
    id,
    symbol: id,
    decimals: 6,
    stable: usd === '1',
    price: { low: usd, high: usd },
    ltvBps: 7500,
    liquidationThresholdBps: 8000,
    cash: '100000',
    borrowed: '0',
    borrowApy: '0.02',
    rateModel,
    ...more,
  }) as Pool
const [btc, usdt] = [pool('btc', '50000'), pool('usdt', '1')]
const risk = (command: object, preview: object = {}, pools = [btc, usdt]) =>
  riskOf({ prepared: { command, preview: { code: 'OK', ...preview } }, pools } as Quote)
const loan = (amount: string) => ({ action: 'Open loan', collateralPool: 'btc', collateral: '0.5', pool: 'usdt', amount })

test('a loan is priced at the utilization that it causes', () => {
  assert.deepEqual(
    ['40000', '90000', '100001'].map(amount => costOf({ pool: usdt, amount }).rate),
    ['0.05127110', '0.46228459', '0.02'],
  )
  assert.match(costOf({ pool: usdt, amount: '40000' }).monthly, /^167\.01/)
  assert.deepEqual(costOf({ pool: usdt, amount: '12000', fixedRateBps: 900 }), { rate: '0.0900', monthly: '90.000000' })
})

test('consent is needed below a health factor of 1.5, whatever the node reports', () => {
  assert.ok(!needsConsent(risk(loan('13333')), undefined))
  for (const healthFactor of [null, '9'])
    assert.ok(needsConsent(risk(loan('13400'), { after: { positions: [], healthFactor, healthFactorShown: healthFactor } }), undefined))
  assert.ok(needsConsent(risk({ action: 'Borrow' }), undefined), 'the result is unknown')
  const cut = pool('btc', '50000', { thresholdCut: { targetBps: 6000 } })
  assert.ok(needsConsent(risk(loan('12000'), {}, [cut, usdt]), undefined), 'the threshold is due to fall')
})

test('a lender’s withdrawal and a repayment need no consent', () => {
  const after = (owed: string) => ({ after: { positions: [{ pool: 'usdt', collateral: '5', owed }] } })
  assert.equal(risk({ action: 'Withdraw' }, after('0')), undefined)
  assert.equal(risk({ action: 'Repay from supply' }, after('4')), undefined)
})

test('consent outlasts a wavering price, but not a fall or a higher rate', () => {
  const again = (...pools: Pool[]) => needsConsent(risk(loan('16000'), {}, pools), risk(loan('16000')))
  assert.ok(!again(pool('btc', '49700'), usdt))
  assert.ok(again(pool('btc', '49000'), usdt))
  assert.ok(again(btc, pool('usdt', '1', { cash: '20000' })))
})

test('a debt in bitcoin is liquidated when bitcoin rises', () => {
  const { prices = [] } = risk({ action: 'Open loan', collateralPool: 'usdt', collateral: '10000', pool: 'btc', amount: '0.1' }) ?? {}
  assert.deepEqual(prices[0], { pool: btc, price: '80000.00000000', rises: true })
})

test('a suggested loan is scaled down only if it is risky or above the limit', () => {
  const suggested = (of: Pool, amount: string) => suggestedLoan('12000', [{ pool: of, amount }], usdt)
  assert.equal(suggested(btc, '0.5'), '12000')
  assert.equal(suggested(btc, '0.4'), '10000')
  assert.equal(suggested(btc, '0'), '12000')
  assert.equal(suggested(pool('icp', '5', { ltvBps: 4500 }), '5000'), '11000')
})

test('a single price is plotted as a dot', () => {
  assert.equal(plot({ stepMillis: 60_000, samples: [{ time: 1, price: 5 }] }).path, 'M100 0h0')
})

test('a liquidation price near the current price is drawn near it', () => {
  const history = { stepMillis: 60_000, samples: [{ time: 1, price: 53_000 }] }
  assert.deepEqual(
    [51_410, 41_075, 20_000].map(level => plot(history, level).levelY),
    [10, 75, 100],
  )
})

test('an escrow loan has its own threshold and a fixed rate, and no cut applies to it', () => {
  const escrow = { collateral: '0.5', terms: { thresholdBps: 7000 }, fixedRateBps: 900, healthFactor: '9', healthFactorShown: '9.00' }
  const cut = pool('btc', '50000', { thresholdCut: { targetBps: 1000 } })
  const r = risk({ ...loan('12500'), action: 'Open escrow' }, { escrow }, [cut, usdt])
  assert.deepEqual([r?.lowest, Math.round(Number(r?.prices[0]?.price)), r?.debts[0]?.fixedRateBps], [1.4, 35_714, 900])
})

test('an asset that is both supplied and owed has at most one liquidation price', () => {
  const prices = (owed: string, inUsdt: object) => {
    const positions = [
      { pool: 'btc', collateral: '1', owed },
      { pool: 'usdt', ...inUsdt },
    ]
    const all = risk({ action: 'Borrow' }, { after: { positions } })?.prices ?? []
    return all.filter(p => p.pool === btc).map(p => `${p.rises ? 'above' : 'below'} ${Math.round(Number(p.price))}`)
  }
  assert.deepEqual(prices('0.3', { owed: '20000' }), ['below 40000'])
  assert.deepEqual(prices('1', { collateral: '20000' }), ['above 80000'])
  assert.deepEqual(prices('0.5', {}), [])
})
