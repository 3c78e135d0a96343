import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset } from 'coffer-sdk'
import { misread, mistyped, typed } from '../src/lib/format.ts'
import { readPayee } from '../src/lib/payee.ts'

const caip2 = 'bip122:000000000019d6689c085ae165831e93'
const btc: Asset = { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', caip2, token: '', stable: false, pool: true }
const eth: Asset = { ...btc, id: 'eth', symbol: 'ETH', decimals: 18, chain: 'eth', caip2: 'eip155:1' }
const ckusdc: Asset = { ...btc, id: 'usdc.icp', symbol: 'USDC', decimals: 6, chain: 'icp', caip2: 'icp:test', token: 'ledger' }
const hex = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'

test('amounts are read with the separators and units that the CLI accepts', () => {
  for (const [text, coin, want] of [
    ['1.000,50', ckusdc, '1000.50'],
    ['1.000.000', ckusdc, '1000000'],
    ['12,34,567.5', ckusdc, '1234567.5'],
    ['1’000.5', ckusdc, '1000.5'],
    ['“1_000”', ckusdc, '1000'],
    ['12.000', ckusdc, '12.000'],
    ['20 ckUSDC', ckusdc, '20'],
    ['0,005', btc, '0.005'],
    ['1,2345', btc, '1.2345'],
    ['₿0.5', btc, '0.5'],
    ['50 000 sats', btc, '0.00050000'],
    ['1.5 gwei', eth, '0.0000000015'],
  ] as const)
    assert.equal(typed(text, coin), want, text)
})

test('other amounts are explained', () => {
  for (const [text, cause] of [
    ['12,000 BTC', /comma in 12,000 is ambiguous/],
    ['$100', /Enter the amount in BTC/],
    ['1 ETH', /Enter the amount in BTC/],
    ['5 gwei', /Enter the amount in BTC/],
    ['10k', /Enter the amount in BTC/],
    ['1.5 sats', /at most 0 decimal places/],
    ['1,000.000,5', /Enter a number/],
    ['1,000,5', /Enter a number/],
    ['abc', /Enter a number/],
  ] as const) {
    assert.equal(typed(text, btc), undefined, text)
    assert.match(mistyped(text, btc), cause, text)
  }
  assert.match(misread('12.000'), /^12\.000 is read as 12\. If you mean 12000/)
  for (const text of ['0.500', '12.5', '1,012.000', '1.000.000']) assert.equal(misread(text), '')
})

test('an address is read as it is pasted', () => {
  for (const text of [hex.toLowerCase(), ` "${hex}". `, `ethereum:${hex}@1`, `eip155:1:${hex}`, hex.replace(/.{4}/g, '$& ')])
    assert.deepEqual(readPayee(text, eth, '1'), { address: `eip155:1:${hex}`, problem: '' }, text)
  assert.equal(readPayee('RYJL3-TYAAA-AAAAA-AAABA-CAI', ckusdc).address, 'icp:test:ryjl3-tyaaa-aaaaa-aaaba-cai')
})

test('a payment link with an amount puts the fee on top, and cannot receive a whole balance', () => {
  const link = `ethereum:${hex}?value=1e18`
  assert.deepEqual(readPayee(link, eth, '1'), { address: `eip155:1:${hex}`, problem: '', feeOnTop: true })
  assert.match(readPayee(link, eth, undefined, true).problem, /minus the network fee/)
  assert.equal(readPayee(`ethereum:${hex}`, eth, undefined, true).problem, '')
})

test('what is no address on the chain is explained, and a secret is not repeated', () => {
  for (const [text, asset, cause] of [
    [hex, btc, /^This is not an address on Bitcoin/],
    [`eip155:10:${hex}`, eth, /must be on eip155:1/],
    [hex.replace('aA', 'Aa'), eth, /invalid checksum/],
    ['alice.eth', eth, /Names are not resolved/],
    ['ab'.repeat(32), eth, /^[^b]*private key/],
    [`${'abandon '.repeat(11)}about`, btc, /^(?!.*abandon)This is not an address/],
  ] as const) {
    const { address, problem } = readPayee(text, asset)
    assert.equal(address, '', text)
    assert.match(problem, cause)
  }
})
