import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset } from 'coffer-sdk'
import { addressUrl, explorerUrl } from '../src/lib/explorer.ts'
import { mistyped, typed } from '../src/lib/format.ts'
import { needsSweep } from '../src/lib/halt.ts'
import { readPayee } from '../src/lib/payee.ts'
import { paymentText } from '../src/lib/payment.ts'
import { usualWait } from '../src/lib/wait.ts'

const caip2 = 'bip122:12a765e31ffd4059bada1e25190f6e98'
const ltc: Asset = { id: 'ltc', symbol: 'LTC', decimals: 8, chain: 'ltc', caip2, token: '', stable: false, pool: true }
const btc: Asset = { ...ltc, id: 'btc', symbol: 'BTC', chain: 'btc', caip2: 'bip122:000000000019d6689c085ae165831e93' }
const address = 'ltc1qlq7rhmp8grdu0gfwswfdemmner73qnwfg77pzl'

test('the link in a QR code is for Litecoin, and the app reads it back', () => {
  const link = paymentText(ltc, address, '1.5')
  assert.equal(link, `litecoin:${address}?amount=1.5`)
  assert.deepEqual(readPayee(link, ltc, '1.5'), { address: `${caip2}:${address}`, problem: '', feeOnTop: true })
  assert.match(readPayee(link, btc, '1.5').problem, /payment on Litecoin, but the address must be on Bitcoin/)
})

test('a field names the cause if an address cannot be paid, and repeats no private key', () => {
  assert.match(readPayee(address, btc).problem, /^This is a Litecoin address/)
  assert.match(readPayee('bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', ltc).problem, /^This is a Bitcoin address/)
  assert.match(readPayee(`3${'x'.repeat(33)}`, ltc).problem, /begins with 3 is ambiguous/)
  assert.match(readPayee(`ltcmweb1qq${'x'.repeat(111)}`, ltc).problem, /MWEB address/)
  for (const first of 'TL') assert.match(readPayee(first + '8'.repeat(51), ltc).problem, /^This is not an address on Litecoin\. \D+$/)
})

test("amounts, waits, halts and explorers are Litecoin's own", () => {
  assert.equal(typed('1.5 ltc', ltc), '1.5')
  for (const text of ['Ł0.5', '50000000 litoshis']) assert.equal(Number(typed(text, ltc)), 0.5)
  for (const text of ['₿1', '100 sats']) assert.match(mistyped(text, ltc), /Enter the amount in LTC/)
  assert.deepEqual(
    [6, 24, 30].map(blocks => usualWait('ltc', blocks)),
    ['about 15 minutes', 'about 1 hour', 'about 75 minutes'],
  )
  assert.equal(needsSweep(ltc), false)
  assert.equal(explorerUrl(caip2, 'ab'.repeat(32)), `https://litecoinspace.org/tx/${'ab'.repeat(32)}`)
  assert.equal(addressUrl(caip2, address), `https://litecoinspace.org/address/${address}`)
})
