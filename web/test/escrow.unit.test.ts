import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { type EscrowLoan, keySigner } from 'coffer-sdk/escrow'
import { checkFacts, worstLoss } from '../src/escrow/checks.ts'
import { heightIn, keysIn, resume, reviewed } from '../src/escrow/progress.ts'
import { headline, penalty, viewOf } from '../src/escrow/view.ts'
import { healthOf } from '../src/lib/health.ts'
import { healthAfter } from '../src/lib/position.ts'
import type { Schemas } from '../src/lib/types.ts'
import { escrowNews, type Told, warnings } from '../src/lib/warnings.ts'
import { provingNode } from './proving-node.ts'

const [vector] = JSON.parse(readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'))
const pools = [
  { id: 'btc', symbol: 'BTC', decimals: 8, ltvBps: 7500, liquidationThresholdBps: 8000, price: { low: '80000', high: '80000' } },
  { id: 'usdt.eth', symbol: 'USDT', decimals: 6, stable: true, price: { low: '1', high: '1' } },
] as unknown as Pool[]
const loanWith = (fields: object) =>
  ({
    terms: vector.terms,
    masterKey: vector.masterKey,
    coins: [],
    height: 500,
    signedCollateral: '0.5',
    feeReserve: '0',
    ...fields,
  }) as unknown as EscrowLoan
const shown = (fields: object) => {
  const view = viewOf(loanWith({ debt: '0', balance: '0', releasable: '0', healthFactor: null, ...fields }), pools)
  assert.ok(view)
  return { ...view, text: headline(view).join('').replaceAll('\u00a0', ' ') }
}

test('escrow 05: after a reload, the address needs the same terms, a valid proof and a saved kit', async t => {
  const c = provingNode(t, vector.terms.account)
  const loan = loanWith({ phase: 'WAITING' })
  const confirmed = { ...reviewed(c, loan), height: 500, guardians: vector.terms.guardians }
  const reached = async (progress: object, of = loan) => Object.keys(await resume(c, of, progress)).at(-1)
  const { verified } = await resume(c, loan, confirmed)
  const proof = (await verified?.prove(keySigner(new Uint8Array(32).fill(1))))?.proof ?? ''
  const done = { ...confirmed, proof, kitSaved: true }
  assert.equal((await resume(c, loan, done)).address, vector.address)
  assert.equal(await reached({}), undefined)
  assert.equal(await reached({ ...done, guardians: undefined }), undefined)
  assert.equal(await reached(confirmed), 'verified')
  assert.equal(await reached({ ...done, kitSaved: false }), 'proven')

  const changed = (lie: object) => loanWith({ phase: 'WAITING', terms: { ...vector.terms, ...lie } })
  await assert.rejects(resume(c, changed({ amount: '1' }), done), { code: 'ESCROW_MISMATCH' })
  // A height within the tolerance gives another address, for which the proof is not valid.
  assert.equal(await reached({ ...done, kitSaved: false }, changed({ openedHeight: 501, exitHeight: 9141 })), 'verified')
})

test('heights and keys are read as people paste them', () => {
  assert.deepEqual(['912,345', ' #912 345 ', '912.345', '', '0', 'abc'].map(heightIn), [
    912_345,
    912_345,
    912_345,
    undefined,
    undefined,
    undefined,
  ])
  const [a, b] = vector.terms.guardians
  assert.deepEqual(keysIn(`First guardian: ${a},\n"02${b}" and ${a.slice(1)}`), [a, `02${b}`])
})

test('health follows the escrow’s own threshold and fee, and a node cannot improve it', () => {
  const coins = [
    { sats: 50_049_200, counted: true },
    { sats: 100_000_000, counted: false },
  ]
  const view = shown({ phase: 'ACTIVE', debt: '20000', balance: '1.500492', coins, healthFactor: '9', healthFactorShown: '9.00' })
  assert.deepEqual([view.health, Math.round(Number(view.sold?.price))], ['1.40', 57_143])
  assert.match(view.text, /^You owe 20,000 USDT against 1.500492 BTC in escrow.The loan is due in about 30 days/)

  const positions = [{ pool: 'usdt.eth', owed: '20000', supplied: '0', collateral: '0' }]
  const told = {
    positions,
    collateralValue: '40000',
    debtValue: '20000',
    healthFactor: '1.4',
    healthFactorShown: '1.40',
  } as Schemas['Health']
  assert.equal(healthOf(told, pools), '1.40')
  assert.equal(healthAfter(told, pools, [{ pool: 'usdt.eth', owed: -10_000_000_000n }]), '2.80')
})

test('the heading says what the loan waits for, or how it has ended', () => {
  for (const [fields, text] of [
    [{ phase: 'WAITING', waits: 'INSUFFICIENT_BALANCE', missing: '0.2' }, /^The escrow is waiting for 0.2 BTC/],
    [{ phase: 'WAITING', waits: 'INSUFFICIENT_BALANCE', incoming: '0.5' }, /^Your transfer is confirming/],
    [{ phase: 'WAITING', waits: 'NOT_ARRIVED', acknowledged: ['a'] }, /^Waiting for the guardians.*1 of the 2/],
    [{ phase: 'WAITING', waits: 'NO_LIQUIDITY' }, /not granted yet.*liquidity/],
    [{ phase: 'WAITING', status: 'expired' }, /^Not granted.*Do not send/],
    [{ phase: 'SEIZED' }, /being liquidated.*undone/],
    [{ phase: 'CLOSED', ending: 'repaid', balance: '0.5' }, /^Repaid. Waiting for the permit/],
    [{ phase: 'CLOSED', ending: 'collected', balance: '0.1', releasable: '0.1' }, /^Liquidated. Release your 0.1 BTC/],
    [{ phase: 'EXPIRED', ending: 'exit' }, /^Expired.*recovery kit.*block 9140/],
  ] as const)
    assert.match(shown(fields).text, text)
})

test('each warning of the due date is given once', () => {
  let told: Told = { level: 0, loss: '', suspended: false }
  const heard = [2017, 2016, 1500, 1008, 144, 100, 0, -5].map(left => {
    const escrow = escrowNews({ phase: 'ACTIVE', height: 5000 - left, dueHeight: 5000, releasable: '0' })
    const result = warnings(told, { factor: '2.00', loss: '', suspended: false, escrow })
    told = result.told
    return /two weeks|one week|one day|Repay it now/.exec(result.messages.join())?.[0] ?? ''
  })
  assert.deepEqual(heard, ['', 'two weeks', '', 'one week', 'one day', '', 'Repay it now', ''])
})

test('every phase of a liquidation has its price and penalty, and is never called repaid', () => {
  const collection = { seized: '0.108', price: '40000' }
  for (const fields of [{ phase: 'SEIZED' }, { phase: 'COLLECTING' }, { phase: 'CLOSED', ending: 'collected' }]) {
    const { text, loan } = shown({ ...fields, collection })
    assert.match(text, /0.108 BTC was sold at a bitcoin price of \$40,000.00, including a penalty of 8%/)
    assert.doesNotMatch(text, /repaid/i)
    assert.equal(penalty(loan), '0.008')
  }
})

test('only the borrower’s own keys and height confirm those of a node', () => {
  const keys: string[] = vector.terms.guardians
  const pinned = keys.map(key => ({ key }))
  const problem = (height: string, typed: string[], pin: typeof pinned = [], guardians = keys) =>
    checkFacts({ height, guardians: typed.join() }, pin, { height: 500, guardians }).problem
  assert.equal(problem('644', keys.map(key => `02${key.toUpperCase()}`).reverse()), '')
  assert.equal(problem('356', [], pinned), '')
  assert.match(problem('645', keys), /more than a day/)
  assert.match(problem('', keys), /^Enter Bitcoin/)
  assert.match(problem('500', [], [], []), /^Enter the guardians/)
  assert.match(problem('500', keys.slice(1)), /differ.*entered/)
  assert.match(problem('500', keys.slice(1), pinned, keys.slice(1)), /differ.*pinned/)
})

test('the worst loss is the ceiling at the exit height, with the penalty and the guardians’ price tolerance', () => {
  // The exit is one year away: 10,000 × 1.3 × 1.08 × 1.02 / 0.97 = 14,763.71.
  const loan = { amount: '10000', blocks: 48_240, quorum: 3, guardians: [...'abcde'], bonusBps: 10_800, rateLimitBps: 3000 }
  assert.deepEqual(worstLoss(loan), { alone: 14_764, withMinority: 44_292 })
})

test('the field for the guardians’ keys warns against the links that a node supplies', () => {
  const field = readFileSync(new URL('../../src/escrow/Facts.svelte', import.meta.url), 'utf8').replace(/\s+/g, ' ')
  assert.match(field, /never from a node, its links or an operator.*lose all/)
})
