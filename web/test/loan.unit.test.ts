import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset, Pool } from 'coffer-sdk'
import { isHalted, needsSweep } from '../src/lib/halt.ts'
import { loan } from '../src/lib/journey.ts'
import { leftovers } from '../src/lib/leftovers.ts'
import { loanPage } from '../src/lib/loan.ts'
import { apyAfter } from '../src/lib/markets.ts'
import { depositAmount, healthAfter, isOnItsWay, isStuck, sale } from '../src/lib/position.ts'
import { balanceRows, type Summary } from '../src/lib/story.ts'
import type { Schemas } from '../src/lib/types.ts'
import { type Told, warnings } from '../src/lib/warnings.ts'

const pool = (id: string, symbol: string, decimals: number, price: string, fee: string) =>
  ({
    id,
    symbol,
    decimals,
    ltvBps: 7500,
    liquidationThresholdBps: 8000,
    minWithdraw: '0',
    price: { low: price, high: price },
    payoutFee: { fee },
  }) as Pool
const btc = pool('btc', 'BTC', 8, '50000', '0.00001')
const usdt = pool('usdt.eth', 'USDT', 6, '1', '2')
const pools = [btc, usdt]

function account(terms: object, inBtc: object, inUsdt: object, healthFactor: string | null = null) {
  const empty = { supplied: '0', collateral: '0', owed: '0', maxWithdraw: '0' }
  const positions = [
    { pool: 'btc', ...empty, ...inBtc },
    { pool: 'usdt.eth', ...empty, ...inUsdt },
  ]
  const loan = { phase: 'GRANTED', collateral: '0.5', collateralPool: 'btc', amount: '10000', pool: 'usdt.eth', ...terms }
  return { loan, health: { positions, healthFactor } } as Schemas['Account']
}
const activity = (fields: object) =>
  ({ kind: 'supply', pool: 'btc', confirmations: 6, requiredConfirmations: 6, ...fields }) as Schemas['Activity']

test('the health factor after an action keeps the margin of a suspect price', () => {
  const after = (reported: string, owed: bigint) =>
    healthAfter(account({}, { collateral: '0.5' }, { owed: '10000' }, reported).health, pools, [{ pool: usdt.id, owed }])
  assert.equal(after('2', -5000_000000n), '4.00')
  assert.equal(after('1.8', -5000_000000n), '3.60')
  assert.equal(after('9', -5000_000000n), '4.00')
  assert.equal(after('2', -10001_000000n), null)
})

test('a deposit below the minimum has no amount to send', () => {
  assert.deepEqual(depositAmount('12.90', usdt, '12.9'), { amount: '12.9' })
  for (const input of ['12.899999', '0', 'abc', '12,000']) {
    const { amount, problem } = depositAmount(input, usdt, '12.9')
    assert.equal(amount, undefined, input)
    assert.ok(problem, input)
  }
})

test('a sale of collateral includes the discount and is limited by the collateral', () => {
  assert.deepEqual(sale(usdt, btc, 4950_000000n, 50_000_000n, 100n), {
    price: 49500_000000n,
    sold: 10_000_000n,
    repaid: 4950_000000n,
    cost: 100_000n,
  })
  assert.equal(sale(usdt, btc, 4950_000000n, 5_000_000n, 100n)?.repaid, 2475_000000n)
  assert.equal(sale(usdt, { ...btc, price: null }, 1n, 1n, 100n), undefined)
})

test('an uncredited deposit is either on its way or stuck', () => {
  for (const [fields, want] of [
    [{ state: 'SEEN' }, 'on its way'],
    [{ state: 'SWEEPING', kind: 'repay' }, 'on its way'],
    [{ state: 'CREDITED', status: 'active', confirmations: 2 }, 'on its way'],
    [{ state: 'CREDITED', status: 'active', confirmations: 5, requiredConfirmations: 2, collateralConfirmations: 6 }, 'on its way'],
    [{ state: 'WAITING', shortfall: { topUp: true } }, 'stuck'],
    [{ state: 'SEEN', detail: 'the transfer will not be credited' }, 'stuck'],
    [{ state: 'HELD' }, 'stuck'],
    [{ state: 'SMALL', status: 'completed' }, ''],
    [{ state: 'CREDITED', status: 'active' }, ''],
  ] as const) {
    const a = activity(fields)
    assert.equal((isOnItsWay(a) ? 'on its way' : '') + (isStuck(a) ? 'stuck' : ''), want, JSON.stringify(fields))
  }
})

test('overpayments and suspended deposits come with the way to get them back', () => {
  const rows = (...args: Parameters<typeof account>) => leftovers(account(...args), [], pools).map(r => [r.name, r.amount, r.action])
  assert.deepEqual(rows({}, { supplied: '0.5' }, { supplied: '100' }), [['Overpayment', '100', 'Withdraw']])
  assert.deepEqual(rows({}, {}, { supplied: '1' }), [['Overpayment', '1', undefined]])
  const autoReturn = (state: string) => ({ autoReturn: { overpayment: { pool: usdt.id, to: 'eip155:1:0xab', state } } })
  assert.deepEqual(rows(autoReturn('WAITING'), {}, { supplied: '100' }), [['Overpayment', '100', undefined]])
  assert.deepEqual(rows(autoReturn('FAILED'), {}, { supplied: '100' }), [['Overpayment', '100', 'Withdraw']])
  const suspense = { amount: '0.0001', reason: 'BELOW_MIN' }
  assert.deepEqual(rows({ phase: 'WAITING' }, { suspense }, {}), [['Suspended deposit', '0.0001', 'Claim']])
  assert.deepEqual(rows({}, { suspense: { ...suspense, tooSmall: true } }, {}), [['Suspended deposit', '0.0001', undefined]])
  assert.deepEqual(rows({ phase: 'RETURNED' }, { supplied: '0.5' }, {}), [['Remaining collateral', '0.5', 'Withdraw']])
})

test('collateral that is added later does not rewrite the timeline', () => {
  const payout = { created: '2026-01-01T02:22:00Z', paid: true, attempts: [], steps: [], local: { running: [], signed: [], sent: [] } }
  const stops = loan(
    {
      account: account({}, {}, {}),
      activities: [activity({ time: '2026-01-01T02:25:00Z' }), activity({ time: '2026-01-01T02:20:00Z' })],
      payout: { ...payout, ...usdt, gross: '10000', to: 'eip155:1:0xab' } as unknown as Schemas['OutflowDetail'],
    },
    btc,
  )
  assert.equal(stops[1]?.time, '2026-01-01T02:20:00Z')
})

test('an earlier partial withdrawal is not taken for the return of the collateral', () => {
  const back = (supplied: string) =>
    loanPage({
      account: account({}, { supplied }, {}),
      activities: [activity({ kind: 'withdraw', outflow: 7, paid: true })],
      pools,
    } as Parameters<typeof loanPage>[0])?.back?.outflow
  assert.equal(back('0.4'), undefined)
  assert.equal(back('0'), 7)
})

test('a loan is shown as paid even if no node has its archived payout', () => {
  const paid = (paid: boolean) =>
    loanPage({ account: account({}, {}, {}), activities: [activity({ kind: 'loan', paid })], pools } as Parameters<typeof loanPage>[0])
      ?.paid
  assert.equal(paid(true), true)
  assert.equal(paid(false), false)
})

test('a loan asks for no collateral after its deadline', () => {
  const missing = (status: string) =>
    loanPage({
      account: account({ phase: 'WAITING', status, missing: '0.5', until: 0 }, {}, {}),
      activities: [],
      pools,
    } as unknown as Parameters<typeof loanPage>[0])?.missing
  assert.equal(missing('action_required'), '0.5')
  assert.equal(missing('expired'), undefined)
})

test('each warning is given once, and a wavering price does not repeat it', () => {
  let told: Told = { level: 0, loss: '', suspended: false }
  const observe = (factor: string | null, loss = '', suspended = false) => {
    const next = warnings(told, { factor, loss, suspended })
    told = next.told
    return next.messages.join(' ')
  }
  assert.equal(observe('1.60'), '')
  assert.match(observe('1.49'), /health factor is 1\.49/)
  assert.equal(observe('1.51') + observe('1.49'), '')
  assert.match(observe('0.99'), /can be liquidated now/)
  assert.match(observe('1.10', 'liquidated:9'), /recovered to 1\.10.*was sold/)
  assert.equal(observe('1.10', 'liquidated:9'), '')
  assert.match(observe(null, '', true), /^A deposit was suspended/)
})

test('an unsigned loan promises the return of exactly those coins that Coffer will send', () => {
  const unsigned = (overpayment?: object) => ({
    receipt: 'text',
    autoReturn: { collateral: { pool: 'btc', state: 'PENDING' }, overpayment },
  })
  const expired = account({ ...unsigned(), phase: 'OVER', until: '2026-01-01T00:00:00Z' }, {}, {})
  const returning = (...activities: Schemas['Activity'][]) =>
    loanPage({ c: undefined as never, account: expired, activities, pools })?.returning
  assert.equal(returning(), false)
  assert.equal(returning(activity({ state: 'SEEN' })), true)

  const refunded = activity({ id: 'outflow:7', kind: 'withdraw', pool: usdt.id, state: 'REFUNDED' })
  const rows = (owner: string, leg?: object) =>
    leftovers({ ...account(unsigned(leg), {}, { supplied: '50' }), controllers: [owner] }, [refunded], pools)
  const [unclaimable] = rows('bip122:12a765e31ffd4059bada1e25190f6e98:ltc1q')
  assert.deepEqual([unclaimable?.advice, unclaimable?.action], ['It is not returned automatically, and nobody can sign for it.', undefined])
  const advice = (leg?: object) =>
    rows('eip155:1:0x', leg)
      .map(row => row.advice)
      .join()
  assert.match(advice(), /^It is not returned automatically/)
  assert.match(advice({ pool: usdt.id, state: 'PENDING' }), /^It is returned automatically once/)
  assert.match(
    advice({ pool: usdt.id, state: 'WAITING', outflow: 7, retryAt: '2026-01-02T00:00:00Z' }),
    /^It will be returned.*Next attempt/,
  )
})

test('the notification of a liquidation names it', () => {
  const now = { factor: null, loss: '9', liquidated: true, suspended: false }
  assert.match(warnings({ level: 1, loss: '', suspended: false }, now).messages.join(), /^Your loan was liquidated/)
})

test('confirmations and the wait count to the depth of collateral', () => {
  const activities = [activity({ state: 'CREDITED', confirmations: 2, requiredConfirmations: 2, collateralConfirmations: 6 })]
  const now = loan({ account: account({ phase: 'WAITING' }, {}, {}), activities }, { ...btc, chain: 'btc' }).find(s => s.at === 'now')
  assert.match(`${now?.what}. ${now?.more}`, /^2 of 6 confirmations\. This takes about 40 minutes/)
})

test('a loan is called repaid only if its whole history shows that', () => {
  const v = { c: undefined as never, account: account({}, {}, {}), activities: [], pools }
  for (const [fields, want] of [
    [undefined, 'Closed'],
    [{}, 'Closed'],
    [{ ending: 'unknown' }, 'Closed'],
    [{ ending: 'send coins elsewhere' }, 'Closed'],
    [{ ending: 'repaid', complete: false }, 'Closed'],
    [{ ending: 'repaid', sales: [{ kind: 'liquidated' }] }, 'Closed after a liquidation'],
    [{ ending: 'sold' }, 'Closed by a sale of collateral'],
    [{ ending: 'refunded' }, 'The loan could not be paid out'],
    [{ ending: 'liquidated' }, 'Liquidated'],
    [{ ending: 'repaid' }, 'Repaid'],
  ] as const)
    assert.equal(
      loanPage(v, undefined, undefined, fields && ({ complete: true, sales: [], ...fields } as unknown as Summary))?.ending,
      want,
    )
})

test('the displayed rows of a balance add up although digits are dropped', () => {
  const lines = [
    { kind: 'deposited', amount: '1.000000009' },
    { kind: 'interest', amount: '0.000000009' },
    { kind: 'liquidated', amount: '-0.500000001' },
  ] as const
  const { rows, total } = balanceRows({ side: 'collateral', lines: [...lines] }, 18)
  assert.deepEqual([...rows.map(row => row.amount), total], ['1.00000000', '0.00000001', '−0.50000000', '0.50000001'])
})

test('a waiting loan has the APY that it will cause', () => {
  const rateModel = { baseRateBps: 200, optimalUtilisationBps: 8000, slope1Bps: 400, slope2Bps: 6000 }
  const lent = { ...usdt, borrowApy: '0.03', borrowed: '200', cash: '800', utilisation: '0.2' }
  const apr = (amount: string) => Math.log1p(Number(apyAfter({ ...lent, rateModel } as Pool, amount))).toFixed(4)
  assert.deepEqual(['200', '700', '5000'].map(apr), ['0.0400', '0.3600', '0.6600'])
  assert.equal(apyAfter(lent, '200'), '0.03')
})

test('a halt differs from other restrictions, and delays only deposits that need a sweep', () => {
  const assets = ['btc', 'eth', 'usdt.eth', 'icp', 'usdc.icp'].map(
    id => ({ id, chain: id.slice(-3), token: id.slice(0, -3), caip2: id.endsWith('eth') ? 'eip155:1' : '' }) as Asset,
  )
  const halted = (operation: string, code: string) => isHalted({ blocks: [{ operation, code }] } as Pool)
  assert.deepEqual([halted('borrow', 'HALTED'), halted('withdraw', 'HALTED'), halted('borrow', 'PAUSED')], [true, false, false])
  assert.deepEqual(assets.map(needsSweep), [false, false, true, true, true])
})

test('the page of a loan in bitcoin has the price to which bitcoin may rise', () => {
  const rise = (...args: Parameters<typeof account>) =>
    loanPage({ c: undefined as never, account: account(...args), activities: [], pools: [btc, { ...usdt, stable: true }] })?.soldAbove
  assert.equal(rise({ pool: btc.id, collateralPool: usdt.id }, { owed: '0.1' }, { supplied: '10000' }), '80000.00000000')
  assert.equal(rise({}, { supplied: '0.5' }, { owed: '10000' }), undefined)
})

test('a unit lost to rounding is not shown as negative interest', () => {
  const label = (amount: string) => balanceRows({ side: 'collateral', lines: [{ kind: 'interest', amount }] }, 8).rows[0]?.label
  assert.deepEqual(['0.00000001', '-0.00000001'].map(label), ['Interest earned', undefined])
})
