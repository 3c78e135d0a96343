// The page of an escrow loan also shows what a node says about its pools and about the cluster.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Coffer, Pool } from 'coffer-sdk'
import { inCoins } from 'coffer-sdk/coins.ts'
import type { EscrowLoan } from 'coffer-sdk/escrow'
import { resume, reviewed } from '../src/escrow/progress.ts'
import { headline, viewOf } from '../src/escrow/view.ts'
import { coins } from '../src/lib/format.ts'
import type { Schemas } from '../src/lib/types.ts'
import { onNetwork, standstill } from '../src/lib/words.ts'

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
  const view = viewOf(loan, inCoins(assets, pools) as unknown as Pool[])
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

test('the amount that a borrower reviews on another device is the one that the address commits to', async () => {
  const c = { nodes: ['http://127.0.0.1'], pin: {}, assets: { 'usdt.eth': usdt } } as unknown as Coffer
  const view = viewWith({ usdt: { pool: 'x' }, listed: { symbol: 'USDT', decimals: 8 } })
  const agreement = reviewed(c, loan)
  assert.ok((await resume(c, loan, { ...agreement, height: 500, guardians: vector.terms.guardians })).verified)
  assert.equal(coins(view.amount, view.take), coins(agreement.signed.amount, usdt))
})

test('after a key rotation, an active loan can be verified in a browser that has no proof', async () => {
  const pin = { rotated: { generation: 2, keys: [] } }
  const c = { nodes: ['http://127.0.0.1'], pin, assets: { 'usdt.eth': usdt } } as unknown as Coffer
  const { missing: _, ...active } = { ...loan, phase: 'ACTIVE' as const }
  // The page tells such a borrower to complete the three steps in order to get the kit again.
  assert.ok((await resume(c, active, { ...reviewed(c, active), height: 500, guardians: vector.terms.guardians })).verified)
})
