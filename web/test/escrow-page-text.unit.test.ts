// The page of an escrow loan also shows what a node says about its pools and about the cluster.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { type Asset, type Coffer, CofferError, type Pool } from 'coffer-sdk'
import { inCoins, namedPools } from 'coffer-sdk/coins.ts'
import type { EscrowLoan } from 'coffer-sdk/escrow'
import { lacksProof, resume, reviewed } from '../src/escrow/progress.ts'
import { headline, viewOf } from '../src/escrow/view.ts'
import { coins } from '../src/lib/format.ts'
import { stalled } from '../src/lib/networks.ts'
import { standstill } from '../src/lib/standstill.ts'
import type { Schemas } from '../src/lib/types.ts'
import { listing, nodeName, onNetwork, unconnected } from '../src/lib/words.ts'
import { provingNode } from './proving-node.ts'

const [vector] = JSON.parse(readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'))
const stranger = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const btc = { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc' }
const usdt = { id: 'usdt.eth', symbol: 'USDT', decimals: 6, chain: 'eth' }
const loan = {
  ...{ terms: vector.terms, masterKey: vector.masterKey, coins: [], height: 500, signedCollateral: '0.5', missing: '0.5' },
  ...{ phase: 'WAITING', feeReserve: '0', debt: '0', balance: '0', releasable: '0', healthFactor: null },
} as unknown as EscrowLoan

/** The view after a node has changed its pools. `listed` is an asset outside the genesis, which `connect` takes from that node. */
function viewWith(lies: { btc?: object; usdt?: object; listed?: object }) {
  const assets = { btc, 'usdt.eth': usdt, x: { id: 'x', ...lies.listed } } as unknown as Coffer['assets']
  const pools = [
    { ...btc, ltvBps: 7500, liquidationThresholdBps: 8000, price: { low: '8000000000000', high: '8000000000000' }, ...lies.btc },
    { ...usdt, stable: true, price: { low: '100000000', high: '100000000' }, ...lies.usdt },
  ]
  const view = viewOf(loan, namedPools(assets, inCoins(assets, pools)) as unknown as Pool[])
  assert.ok(view)
  return view
}

test('a node cannot put an address in the heading through the symbol of bitcoin', () => {
  const view = viewWith({ btc: { pool: 'x' }, listed: { symbol: `BTC at ${stranger}`, decimals: 8 } })
  assert.doesNotMatch(headline(view).join(''), new RegExp(stranger))
})

test('a node cannot put an address in the terms through the chain of a pool', () => {
  const { take } = viewWith({ usdt: { chain: `Ethereum, once you have sent the collateral to ${stranger}` } })
  assert.doesNotMatch(onNetwork(take), new RegExp(stranger))
})

test('a node cannot put an address in the banner above the funding instructions', () => {
  const banner = standstill({ halted: `escrow addresses have moved, so send to ${stranger}` } as Schemas['Cluster'])
  assert.doesNotMatch(banner?.text ?? '', new RegExp(stranger))
})

test('the other banners and the header repeat no text of a node', () => {
  const banner = standstill({ keys: [{}], paused: { by: stranger, until: '2026-01-01T00:00:00Z' } } as Schemas['Cluster'])
  assert.match(banner?.text ?? '', /^Payouts are paused until \d\d:\d\d\. You can still repay\.$/)
  listing.assets = [btc, usdt] as Asset[]
  const unsigned = (...spare: number[]) =>
    standstill({ keys: [{}], chains: [stranger, 'eth', 'btc'].map((name, i) => ({ name, spareSigners: spare[i] })) } as Schemas['Cluster'])
  assert.match(unsigned(-1, -1, 0)?.text ?? '', /^Payouts on Ethereum are delayed because too few nodes can sign/)
  assert.match(unsigned(-1, -1, -2)?.text ?? '', /^Payouts are delayed because too few nodes can sign/)
  assert.equal(unsigned(0, 1), undefined)
  assert.deepEqual(stalled([stranger, 'eth'].map(name => ({ name, stalled: true })) as Schemas['Chain'][]), ['eth'])
  assert.deepEqual(
    [stranger, 'node-1'].map(name => nodeName('http://127.0.0.1:7001', name)),
    ['127.0.0.1:7001', 'node-1'],
  )
  assert.doesNotMatch(unconnected(new CofferError('INTERNAL', stranger)), new RegExp(stranger, 'i'))
})

test('the borrowed amount has the decimals of the terms', () => {
  const view = viewOf(loan, [btc, { ...usdt, decimals: 8 }] as Pool[])
  assert.equal(view?.amount, viewWith({}).amount)
})

test('the amount that a borrower reviews on another device is the one that the address commits to', async t => {
  const c = provingNode(t, vector.terms.account)
  const view = viewWith({ usdt: { pool: 'x' }, listed: { symbol: 'USDT', decimals: 8 } })
  const agreement = reviewed(c, loan)
  assert.ok((await resume(c, loan, { ...agreement, height: 500, guardians: vector.terms.guardians })).verified)
  assert.equal(coins(view.amount, view.take), coins(agreement.signed.amount, usdt))
})

test('after a key rotation, a browser that has no proof knows that it cannot verify an active loan', async () => {
  const pin = { rotated: { generation: 2, keys: [] } }
  const c = { nodes: ['http://127.0.0.1'], pin, assets: { 'usdt.eth': usdt } } as unknown as Coffer
  const { missing: _, ...active } = { ...loan, phase: 'ACTIVE' as const }
  // Only a node says that the loan is active, so the refusal stays, and the page must not offer the three steps.
  await assert.rejects(resume(c, active, { ...reviewed(c, active), height: 500, guardians: vector.terms.guardians }), /retired/)
  assert.deepEqual([lacksProof(c, active), lacksProof({ ...c, pin: {} } as Coffer, active)], [true, false])
})
