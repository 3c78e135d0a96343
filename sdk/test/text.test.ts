import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { hashTypedData } from 'viem'
import { CofferError, type Grammar, parse, render } from '../src/index.js'
import { typedData } from '../src/wallets/index.js'

/** The ledger's own vectors, read in place: the tests run in dist/test. */
export const ledger = (path: string): string => readFileSync(new URL(`../../../ledger/${path}`, import.meta.url), 'utf8')

const grammar: Grammar = {
  brand: 'coffer.example',
  pools: {
    btc: { symbol: 'BTC', decimals: 8, chain: 'bip122:000000000019d6689c085ae165831e93' },
    'usdt.eth': { symbol: 'USDT', decimals: 6, chain: 'eip155:1' },
  },
}
const texts = ledger('address/testdata/requests.txt').trimEnd().split('\n---\n')

test('every text of the ledger is read, and rendered to the same bytes', () => {
  assert.ok(texts.length > 15)
  for (const text of texts) assert.equal(render(grammar, parse(grammar, text)), text)
})

test('what is not spelled as the ledger spells it is no request', () => {
  const text = texts[3]!
  for (const [from, to] of [
    ['15000.000000', '15000.00000'],
    ['15000.000000', '015000.000000'],
    ['USDT\nPool', 'USDC\nPool'],
    ['Nonce: 4', 'Nonce: 04'],
    ['Nonce: 4', 'Nonce:  4'],
    ['Max fee', 'Fee'],
    ['Borrow', 'Lend'],
    ['coffer.example', 'coffer.exampl3'],
    ['02:04:00Z', '02:04:00.5Z'],
  ] as const) {
    assert.ok(text.includes(from))
    assert.throws(() => parse(grammar, text.replace(from, to)), CofferError, to)
  }
})

test('the typed data of every text is that of the ledger', () => {
  const vectors: { text: string; wallet: string; typedData: string; digest: string }[] = JSON.parse(ledger('address/testdata/eip712.json'))
  assert.ok(vectors.some(v => v.text.includes('Action: Return token')))
  for (const v of vectors) {
    const typed = typedData({ grammar }, v.text, v.wallet)
    assert.equal(JSON.stringify(typed), v.typedData)
    assert.equal(hashTypedData(typed as never), v.digest)
  }
  assert.throws(() => typedData({ grammar }, texts[0]!, 'icp:mainnet:aaaaa-aa'), CofferError)
})

test('the base units of a return are a positive number of 128 bits', () => {
  const command = parse(grammar, texts.find(t => t.includes('Action: Return token'))!)
  assert.equal(command.action, 'Return token')
  assert.match(render(grammar, { ...command, units: String(2n ** 128n - 1n) }), /Base units: 3402/)
  for (const units of ['0', '01', '1.5', '-1', 'max', '', '1\nTo: x', String(2n ** 128n)])
    assert.throws(() => render(grammar, { ...command, units }), CofferError, units)
})

test('an offer is rendered from terms as people write them', () => {
  const text = texts.find(t => t.includes('Target health factor: 1.40'))!
  const standing = parse(grammar, text)
  assert.equal(standing.action, 'Repay with collateral')
  assert.equal(render(grammar, { ...standing, discount: '1', minPrice: '0', targetHealthFactor: '1.4' }), text)
  assert.throws(() => render(grammar, { ...standing, discount: '0.005' }), /at most 2/)
  assert.throws(() => parse(grammar, text.replace('2027-11-21', 'tomorrow')), CofferError)
})
