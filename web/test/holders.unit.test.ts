import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pin } from 'coffer-sdk'
import { deriveVaults } from 'coffer-sdk/keys/vaults.ts'
import { isContact } from '../src/lib/contacts.ts'
import { addressUrl } from '../src/lib/explorer.ts'
import { reservesOf } from '../src/lib/reserves.ts'
import type { Schemas } from '../src/lib/types.ts'

test('reserves are those of one count, and count as covered only if a recent count shows it', () => {
  const good = '2026-01-01T00:00:00Z'
  const of = (custody: object, deficit = '0', age = 0) =>
    reservesOf(
      { amount: '61', mustHold: '61', missing: '0', good, counted: good, ...custody } as Schemas['Custody'],
      { decimals: 6, deficit },
      Date.parse(good) + age,
    )
  assert.deepEqual(of({}), { required: '61', counted: good, covered: true })
  assert.deepEqual(of({ mustHold: '50', amount: '50', counted: 'later' }, '10'), { required: '50', counted: 'later', covered: false })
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

test('the main vault of each kind of chain is the one that the ledger derives from the same keys', () => {
  const keys = [
    { key: 'ecdsa-1', scheme: 'ecdsa', masterPub: '03fe8941d89ce42d1cd5e0bfbe9cf687525722a7b0049d2d4ac71131bf80b80f6b' },
    { key: 'ed25519-1', scheme: 'ed25519', masterPub: '87c1ad66e64db21d8554191111900a2affc861e7d41c59a309758d317af8ec54' },
  ]
  for (const [name, caip2, address] of [
    ['btc', 'bip122:0f9188f13cb7b2c71f2a335e3a4fc328', 'bcrt1qewjvhg8frlwazel6hmnkkck3hd3r6fvjtgg3k4'],
    ['eth', 'eip155:1337', '0x3bE5d701E5eCE401AB7F5E76530eCc0afEE3Ad42'],
    ['icp', 'icp:test', '5a3c054d6cb1851c131488e7f74a8d0c7cc1d43028d6d94e2055f707edfae3bd'],
    ['sol', 'solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1', 'TYJNCoJGU8MVXHbXXourkwddqv5PjB19vTiSNqxbzh2'],
    ['base', 'eip155:1338', '0xC7A7907c489af33b1B49Bd0b0135A3B7a7ea3f6b'],
  ] as const)
    assert.equal(deriveVaults({ keys } as Pin, name, caip2)[0]?.address, address, name)
})

test('a node’s contact cannot display an address or a guardian’s key', () => {
  for (const text of ['bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080', 'ab'.repeat(32)])
    for (const field of [{ email: `${text}@example.org` }, { website: `https://${text}.example.org` }])
      assert.ok(!isContact({ name: 'Use this', ...field }), JSON.stringify(field))
})
