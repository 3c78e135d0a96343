import assert from 'node:assert/strict'
import test from 'node:test'
import { makeReceipt, parseReceipt, receiptLink, verifyReceipt } from '../src/unsigned/index.js'

test('a receipt opens if its legacy Litecoin address begins like a bech32 address', () => {
  const litecoin = 'bip122:12a765e31ffd4059bada1e25190f6e98'
  const pools = { ltc: { symbol: 'LTC', decimals: 8, chain: litecoin }, 'usdt.eth': { symbol: 'USDT', decimals: 6, chain: 'eip155:1' } }
  const c = { grammar: { brand: 'Coffer', pools }, pin: { cluster: 'example/00112233445566778899aabbccddeeff' } }
  const { text } = makeReceipt(c, {
    collateral: '30',
    collateralPool: 'ltc',
    amount: '1000',
    pool: 'usdt.eth',
    to: 'eip155:1:0x71C7656EC7ab88b098defB751B7401B5f6d8976F',
    maxFee: '10',
    refundTo: `${litecoin}:LTC1mmmmmmmmmmmmmmmmmmmmmmmmm8kBeN`,
    salt: '000102030405060708090a0b0c0d0e0f',
    expires: new Date('2027-01-01T00:05:00Z'),
  })
  assert.equal(verifyReceipt(c, text).text, text)
  assert.equal(parseReceipt(c, receiptLink('https://node.example', { text })).text, text)
})
