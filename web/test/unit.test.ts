import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { CofferError } from 'coffer-sdk'
import codes from 'coffer-sdk/codes.json'
import { decodeQR } from 'qr/decode.js'
import * as f from '../src/lib/format.ts'
import { worse } from '../src/lib/health.ts'
import { loan, payout, title } from '../src/lib/journey.ts'
import { qr } from '../src/lib/qr.ts'
import { path } from '../src/lib/rates.ts'
import { activity, payoutState, waiting } from '../src/lib/states.ts'
import { balance } from '../src/lib/supplied.ts'
import { choice, failure, plain, refusal } from '../src/lib/words.ts'

const nb = (text: string) => text.replaceAll(' ', '\u00a0')
const btc = { symbol: 'BTC', decimals: 8 }
const usdt = { symbol: 'USDT', decimals: 6 }

test('amounts are rounded to the disadvantage of who reads them, and small change is never nothing', () => {
  for (const [got, want] of [
    [f.coins('12000.318', usdt, 'up'), '12,000.32 USDT'],
    [f.coins('12000.318', usdt), '12,000.31 USDT'],
    [f.coins('12000.3', usdt), '12,000.30 USDT'],
    [f.coins('12000', usdt), '12,000 USDT'],
    [f.coins('0.50000000', btc), '0.5 BTC'],
    [f.coins('0.00000012', btc), '0.00000012 BTC'],
    [f.coins('0.000001', usdt), '0.000001 USDT'],
    [f.coins('0', usdt), '0 USDT'],
    [f.rough('1899.99990013', btc), '1,899.9'],
    [f.rough('46003.14', usdt), '46,003'],
    [f.rough('0.00012345', btc), '0.00012345'],
    [f.usd('1234567.891', 'up'), '$1,234,567.90'],
    [f.usd('0.004'), '<$0.01'],
    [f.usd('0'), '$0.00'],
    [f.price('30000.001', 'up'), '$30,000.01'],
    [f.price('0.62500065', 'up'), '$0.6251'],
    [f.price('2.27272727', 'up'), '$2.273'],
    [f.price('2.27272727'), '$2.272'],
    [f.price('0.00001234', 'up'), '$0.00001234'],
    [f.price('0.99999', 'up'), '$1.00'],
    [f.price('50000'), '$50,000.00'],
    [f.price('0'), '$0.00'],
    [balance('0.59999999', btc), '0.6 BTC'],
    [balance('0.59999996', btc), '0.59999996 BTC'],
    [balance('0.00000099', btc), '0.00000099 BTC'],
    [balance('99.999999', usdt), '100 USDT'],
    [f.percent('0.00001'), '<0.01%'],
    [f.exact('12000.318001', usdt), '12000.318001 USDT'],
    [f.editable('18750.318', usdt), '18750.31'],
    [f.percent('0.0518'), '5.18%'],
    [f.percent('0.051801', 'up'), '5.19%'],
    [f.bps(7500), '75%'],
    [f.bps(4801), '48.01%'],
  ] as const)
    assert.equal(got, nb(want))
})

test('a typed amount is read correctly or rejected with its cause', () => {
  for (const [text, want] of [
    ['10,000.50', '10000.50'],
    [' 1,234,567 ', '1234567'],
    [nb('12 000.5'), '12000.5'],
    ['12000,5', '12000.5'],
    ['0,125', '0.125'],
    ['.5', '0.5'],
  ] as const) {
    assert.equal(f.typed(text, 6), want)
    assert.equal(f.mistyped(text, 6), '')
  }
  const rejected: [RegExp, string[]][] = [
    [/^$/, ['', ' ']],
    [/comma in .* is ambiguous/, ['1,000', '12,500', '1000,000']],
    [/at most 8 decimal places/, ['0.123456789', '1,000.123456789']],
    [/Enter a number/, ['.', '1e3', '-1', 'max', '1,00.5', '0,100.5', '1 5', '1.2.3', '1'.repeat(31)]],
  ]
  for (const [cause, texts] of rejected)
    for (const text of texts) {
      assert.equal(f.typed(text, 8), undefined, text)
      assert.match(f.mistyped(text, 8), cause, text)
    }
})

test('USDC on the Internet Computer is shown as ckUSDC', () => {
  const all = ['icp', 'sol', 'eth'].map(chain => ({ id: `usdc.${chain}`, symbol: 'USDC', decimals: 6, chain }))
  assert.deepEqual(
    all.map(coin => choice(coin, all)),
    ['ckUSDC', 'USDC (Solana)', 'USDC (Ethereum)'],
  )
  assert.equal(f.coins('5', { pool: 'usdc.icp', symbol: 'USDC', decimals: 6 }), nb('5 ckUSDC'))
})

test('a code or a timestamp from a node is not shown bare', () => {
  assert.match(refusal('NO_LIQUIDITY', 'the pool has only 5 USDT available'), /\. The pool has only 5 USDT available\.$/)
  assert.equal(refusal('NEW_CODE'), 'The node returned the error code NEW_CODE.')
  assert.equal(waiting({ what: 'condition', have: 'FROZEN: the pool is frozen' }), 'Blocked: the pool is frozen')
  assert.equal(waiting({ what: 'condition', have: 'the pool is frozen (FROZEN)' }), 'Blocked: the pool is frozen')
  assert.equal(waiting({ what: 'balance', have: 'HALTED, a reason' }), 'Payouts are halted: a reason')
  assert.doesNotMatch(failure(new CofferError('FEE_DOUBTFUL')), /maxFee/)
  assert.match(waiting({ what: 'pause', peer: 'node-2', have: 'until 2020-06-15T10:00:00Z' }), /until \d+ Jun 2020, \d\d:\d\d$/)
})

test('the state of a deposit says what the node knows about it', () => {
  const state = (a: object) =>
    activity({ kind: 'supply', ...btc, confirmations: 1, requiredConfirmations: 6, ...a } as Parameters<typeof activity>[0]).state
  const ignored = 'the transfer will not be credited: a reason'
  for (const status of ['action_required', 'failed'])
    assert.equal(state({ state: 'SEEN', status, detail: ignored }), 'The transfer will not be credited: a reason.')
  assert.equal(state({ state: 'SEEN', status: 'confirming' }), '1 of 6 confirmations')
  const suspended = { state: 'SUSPENSE', reason: 'PAUSED' }
  assert.equal(
    state({ ...suspended, status: 'action_required', detail: 'the deposit protects your loan' }),
    'Suspended. The deposit protects your loan.',
  )
  assert.match(state({ ...suspended, status: 'completed' }), /^No longer suspended/)
  assert.match(state({ state: 'SMALL', status: 'completed' }), /^Combined with another deposit/)
})

test('a loan asks for the rest of its collateral after a partial deposit', () => {
  const stops = (missing?: string) =>
    loan(
      {
        account: { loan: { phase: 'WAITING', collateral: '0.5', collateralPool: 'btc', missing, until: '2026-01-01T10:00:00Z' } },
        activities: [{ kind: 'supply', pool: 'btc', confirmations: 1, requiredConfirmations: 6 }],
      } as unknown as Parameters<typeof loan>[0],
      { ...btc, chain: 'btc' },
    )
  assert.equal(title(stops('0.0001')), `Send ${nb('0.0001 BTC')} on Bitcoin`)
  assert.doesNotMatch(JSON.stringify(stops('0.0001')), /sent|close this page/)
  assert.equal(title(stops()), '1 of 6 confirmations')
})

test('each refusal has a sentence', () => {
  for (const code of Object.keys(codes)) assert.match(refusal(code), /^[A-Z0-9].*[.!?]$/s, code)
})

test('what others wrote cannot turn a line around', () => {
  assert.equal(plain('pay\u202e me\n'), 'pay\\u202e me\\u000a')
})

test('a QR code reads back as the address', () => {
  for (const address of ['0x110f7F0bd9D7f6AC07F3A962665E29EeC15b5487', 'bitcoin:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080?amount=0.5']) {
    const { path, size } = qr(address)
    const dot = 4
    const side = size * dot
    const data = new Uint8Array(side * side * 4).fill(255)
    for (const [, x, y, run] of path.matchAll(/M(\d+) (\d+)h(\d+)/g))
      for (let row = Number(y) * dot; row < (Number(y) + 1) * dot; row++)
        for (let at = Number(x) * dot; at < (Number(x) + Number(run)) * dot; at++)
          data.fill(0, 4 * (row * side + at), 4 * (row * side + at) + 3)
    assert.equal(decodeQR({ width: side, height: side, data }), address)
  }
})

test('an ordinary gas estimate is not called a blockage', () => {
  for (const have of [`${codes.GAS_UNKNOWN} (GAS_UNKNOWN)`, `GAS_UNKNOWN: ${codes.GAS_UNKNOWN}`])
    assert.match(waiting({ what: 'condition', have }), /^The members are estimating the gas.*more than a minute.*refunded$/)
})

test('the first page loads at most 700 kB', async () => {
  const dist = new URL('../../dist/', import.meta.url)
  // The first page may load whatever it imports, except the two groups of pages that are loaded on demand.
  // borrow.browser.ts checks in a browser that it leaves those out.
  const loaded = new Set(['index.html', 'app.css', 'app.js'])
  let total = 0
  for (const name of loaded) {
    const file = await readFile(new URL(name, dist))
    total += file.length
    for (const [, dynamic, chunk = ''] of String(file).matchAll(/(import\()?["`]\.\/([\w.-]+\.js)["`]/g))
      if (!dynamic || !['escrow.js', 'optional.js'].includes(chunk)) loaded.add(chunk)
  }
  assert.ok(loaded.has('more.js') && loaded.has('wallets.js'), 'the imports were not followed')
  assert.ok(total <= 700_000, `the first page loads up to ${total} bytes`)
})

test('a payout is paid as soon as its payee has it for good, whatever the books still wait for', () => {
  const o = {
    id: 7,
    chain: 'sol',
    state: 'MINED',
    symbol: 'SOL',
    decimals: 9,
    gross: '2',
    net: '1.999',
    to: 'solana:x:payee',
    created: '2026-01-01T10:00:00Z',
    confirmations: 0,
    requiredConfirmations: 1,
    attempts: [],
    local: { running: [], signed: [], sent: [] },
    steps: [{ state: 'MINED', logIndex: 9, time: '2026-01-01T10:00:04Z' }],
  } as unknown as Parameters<typeof payout>[0]
  assert.equal(title(payout({ ...o, paid: true })), 'Paid')
  assert.deepEqual(payout({ ...o, paid: true }).at(-1)?.time, '2026-01-01T10:00:04Z')
  assert.equal(payoutState({ ...o, paid: true }), 'Paid')
  assert.equal(title(payout({ ...o, chain: 'btc', paid: false })), 'Waiting for finality')
})

test('a node makes an account no healthier than its own prices do', () => {
  const at = (healthFactor: string | null, healthFactorShown: string | null) => ({ healthFactor, healthFactorShown })
  assert.equal(worse(at('9.5', '9.50'), at('1.1', '1.10')), '1.10')
  assert.equal(worse(at(null, null), at('1.1', '1.10')), '1.10')
  assert.equal(worse(at('0.996', '0.99'), at('1', '1.00')), '0.99')
  assert.equal(worse(undefined, at('1', '1.00')), '1.00')
})

test('a rate holds until the next one', () => {
  assert.equal(path([0, 0.05, 0.1], 90, 18, 0.1), 'M0 18H30V9H60V0H90')
  assert.equal(path([0, 0], 90, 18, 0), 'M0 18H45V18H90')
})
