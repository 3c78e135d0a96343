import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseline, type Deposits, type Destination, hasArrived } from '../src/lib/arrival.ts'
import { groups } from '../src/lib/groups.ts'
import type { Schemas } from '../src/lib/types.ts'

const asset = { id: 'eth', symbol: 'ETH', decimals: 18, chain: 'eth', caip2: 'eip155:1', token: '', stable: false, pool: true }
const to: Destination = { account: 'ab'.repeat(16), asset, purpose: 'supply', address: '0xAb' }
const attested = (id: string, amount: string, more = {}) => ({ id, amount, asset: 'eth', purpose: 'supply', ...more }) as Schemas['Inflow']
const sighted = (txid: string, amount: string, more = {}) =>
  ({ txid, amount, asset: 'eth', address: '0xab', ...more }) as Schemas['Sighting']
const arrived = (before: Deposits, now: Deposits, txid?: string) =>
  hasArrived(now, to, { amount: '2', before: baseline(before, to), ...(txid && { txid }) })
const none = { inflows: [] }

test('a transfer is recognized by its transaction ID, or else by its amount before fees', () => {
  assert.ok(arrived(none, { inflows: [attested('0xcd:0', '1')] }, '0xCD'))
  assert.ok(arrived(none, { inflows: [attested('ledger/17', '1')] }, '17'))
  assert.ok(arrived(none, { inflows: [], local: [sighted('replacement', '2')] }, '0xcd'))
  assert.ok(arrived(none, { inflows: [attested('native', '1.9', { fee: '0.1' })] }))
})

test('other deposits are not mistaken for the transfer', () => {
  const earlier = { inflows: [attested('a', '2')], local: [sighted('b', '2')] }
  assert.ok(!arrived(earlier, earlier))
  assert.ok(!arrived(earlier, { inflows: [attested('a', '2'), attested('b-renamed', '2')] }))
  assert.ok(arrived(earlier, { inflows: [attested('a', '2'), attested('b-renamed', '2')], local: [sighted('c', '2')] }))
  assert.ok(!arrived(none, { inflows: [attested('ledger/170', '0.01')] }, '17'))
  assert.ok(!arrived(none, { inflows: [attested('a', '2', { purpose: 'repay' }), attested('b', '2', { asset: 'usdt.eth' })] }))
  assert.ok(!arrived(none, { inflows: [], local: [sighted('a', '2', { address: '0xef' })] }))
})

test('addresses are grouped without loss, and an ICRC-1 account keeps its own groups', () => {
  assert.deepEqual(groups('0x1230x456'), ['0x', '1230', 'x456'])
  assert.deepEqual(groups('bc1qabcde'), ['bc1q', 'abcd', 'e'])
  assert.deepEqual(groups('k2t6j-2nvnp-6ae-dfxgiyy.102030405060'), ['k2t6j-', '2nvnp-', '6ae-', 'dfxgiyy.', '10203040', '5060'])
})
