import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset, Pool } from 'coffer-sdk'
import { explorerUrl } from '../src/lib/explorer.ts'
import { floats } from '../src/lib/floats.ts'
import { corners, worth } from '../src/lib/markets.ts'
import type { Schemas } from '../src/lib/types.ts'

const hash = 'ab'.repeat(32)

test('only transactions on public networks link to an explorer', () => {
  assert.equal(explorerUrl('eip155:1', `0x${hash}`), `https://etherscan.io/tx/0x${hash}`)
  assert.equal(explorerUrl('bip122:000000000019d6689c085ae165831e93', hash), `https://mempool.space/tx/${hash}`)
  const local = [
    ['eip155:1337', `0x${hash}`],
    ['bip122:0f9188f13cb7b2c71f2a335e3a4fc328', hash],
    ['solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1', hash],
    ['icp:test', '7'],
    ['constructor', hash],
  ] as const
  for (const [chain, txid] of local) assert.equal(explorerUrl(chain, txid, ''), undefined, chain)
  for (const txid of ['', '..', `0x${hash}/../x`, `0x${hash}?a`, `0x${'ab'.repeat(20)}@17`])
    assert.equal(explorerUrl('eip155:1', txid), undefined, txid)
})

test('a block on the Internet Computer links only to the ledger of its own token', () => {
  assert.equal(explorerUrl('icp:mainnet', '7', ''), 'https://dashboard.internetcomputer.org/transaction/7')
  assert.match(explorerUrl('icp:mainnet', '7', 'xevnm-gaaaa-aaaar-qafnq-cai') ?? '', /xevnm-gaaaa-aaaar-qafnq-cai\/transaction\/7$/)
  assert.equal(explorerUrl('icp:mainnet', '7'), undefined)
  assert.equal(explorerUrl('icp:mainnet', '7', 'aaaaa-aa'), undefined)
})

test('a total is not shown if a part of it has no price', () => {
  const pool = (supplied: string, low?: string) => ({ supplied, price: low ? { low } : null }) as Pool
  const total = (...pools: Pool[]) => worth(pools, p => p.supplied)
  assert.equal(total(pool('20', '50000'), pool('250000', '1'), pool('0')), '$1.25M')
  assert.equal(total(pool('20', '50000'), pool('1')), '–')
  assert.equal(total(pool('0.001', '1')), '<$1')
})

test('the rate curve adds both slopes to the base rate', () => {
  assert.deepEqual(corners({ baseRateBps: 100, optimalUtilisationBps: 8000, slope1Bps: 400, slope2Bps: 7500 }), [
    { utilization: 0, rate: 100 },
    { utilization: 8000, rate: 500 },
    { utilization: 10_000, rate: 8000 },
  ])
})

test('a float is low below a quarter of its target', () => {
  const assets = [
    { id: 'usdt.eth', chain: 'eth', token: '0x1', decimals: 6 },
    { id: 'eth', chain: 'eth', token: '', decimals: 2 },
  ] as Asset[]
  const states = (chain: Partial<Schemas['Chain']>) =>
    floats({ chains: [{ name: 'eth', ...chain } as Schemas['Chain']] }, assets).map(f => `${f.role} ${f.balance} ${f.state}`)
  assert.deepEqual(states({ floatTargets: { hot: '400', gas: '400' }, gasFloats: { hot: '100', gas: '99' } }), [
    'gas 0.99 low',
    'hot 1 funded',
  ])
  assert.deepEqual(states({ gasFloats: { hot: '0' }, needsFloat: { gas: '400' } }), ['gas 0 not funded yet', 'hot 0 empty'])
})
