import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Asset, CofferError } from 'coffer-sdk'
import { rateNotice } from '../src/lib/upgrade.ts'
import { failure, listing, screen, unconnected } from '../src/lib/words.ts'

test('the notice of an upgrade names the listed pools whose maximum rate it lowers', () => {
  listing.assets = ['USDT', 'USDC'].map(symbol => ({ id: `${symbol.toLowerCase()}.eth`, symbol, decimals: 6, chain: 'eth' }) as Asset)
  const rateChanges = ['usdt.eth', 'usdc.eth', 'pay me'].map(pool => ({ pool, fromBps: 30_900, toBps: 3600 }))
  const decided = { version: 7, text: '', from: '2020-03-04T12:00:00Z' }
  assert.equal(
    rateNotice({ rateChanges }),
    'The next protocol upgrade lowers the maximum borrow APR of USDT from 309% to 36% and of USDC from 309% to 36%.',
  )
  assert.match(rateNotice({ decided, rateChanges }), /^A protocol upgrade, due .*Mar 2020.*, lowers /)
  assert.equal(rateNotice({ decided }), '')
})

test('a node that waits for the migration is not said to have trouble with its history', t => {
  const waiting = new CofferError('UNAVAILABLE', 'this node is waiting for the cluster to migrate', { node: 'http://127.0.0.1:7001' })
  assert.match(unconnected(waiting), /temporarily unavailable/)
  assert.match(failure(waiting), /migrate/)
  t.mock.method(screen, 'showsAddress', () => true)
  assert.match(failure(waiting), /temporarily unavailable/)
})
