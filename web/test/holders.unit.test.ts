import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { isContact } from '../src/lib/contacts.ts'
import { addressUrl } from '../src/lib/explorer.ts'
import { reservesOf } from '../src/lib/reserves.ts'
import type { Schemas } from '../src/lib/types.ts'

test('reserves add up, and count as covered only if a recent count shows it', () => {
  const good = '2026-01-01T00:00:00Z'
  const of = (custody: object, deficit = '0', age = 0) =>
    reservesOf(
      { amount: '61', books: '66', leaving: '5', missing: '0', good, ...custody } as Schemas['Custody'],
      { decimals: 6, supplied: '100', borrowed: '40', deficit } as Pool,
      Date.parse(good) + age,
    )
  assert.deepEqual(of({}), { required: '61', sign: '+', other: '1', short: undefined, covered: true })
  assert.deepEqual(of({ books: '55', amount: '50' }, '10'), { required: '50', sign: '−', other: '10', short: '10', covered: false })
  for (const r of [of({ amount: '60' }), of({ missing: '1' }), of({ good: undefined }), of({}, '0', 600_000)])
    assert.equal(r.covered, false)
})

test('a node’s contact can hold only a short name, an https link and a plain email address', () => {
  const valid = { name: 'Opérateur 1 (test)', website: 'https://example.org/coffer', email: 'a+b@example.org' }
  assert.ok(isContact(valid))
  for (const [field, values] of Object.entries({
    name: ['', 'a\u202eb', '1'.repeat(26), `a${' a'.repeat(20)}`, ['a']],
    website: ['http://example.org', 'javascript:void(0)', 'https://example.org@example.com', `https://example.org/${'a'.repeat(100)}`],
    email: ['a@example.org?body=pay'],
  }))
    for (const value of values) assert.ok(!isContact({ ...valid, [field]: value }), String(value))
})

test('only vaults on public networks link to an explorer', () => {
  assert.deepEqual([addressUrl('eip155:1', '0x1'), addressUrl('eip155:1337', '0x1')], ['https://etherscan.io/address/0x1', undefined])
})
