import assert from 'node:assert/strict'
import test from 'node:test'
import { type Command, type Grammar, parse, render } from '../src/index.js'

const grammar: Grammar = {
  brand: 'Coffer',
  pools: { eth: { symbol: 'ETH', decimals: 18, chain: 'eip155:1' }, 'usdt.eth': { symbol: 'USDT', decimals: 6, chain: 'eip155:1' } },
}
const wallet = 'eip155:1:0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const loan: Command = {
  action: 'Open loan',
  collateral: '1',
  collateralPool: 'eth',
  amount: '500',
  pool: 'usdt.eth',
  to: wallet,
  maxFee: '5',
  refundTo: wallet,
  account: '0'.repeat(32),
  signer: wallet,
  cluster: `test/${'0'.repeat(32)}`,
  nonce: 0n,
  expires: new Date(0),
}

test('a loan with an automatic return has two more lines, and any other loan has none', () => {
  const plain = render(grammar, loan)
  assert.equal(render(grammar, { ...loan, autoReturn: false }), plain)
  for (const [more, written] of [
    [{ autoReturn: true }, 'none'],
    [{ autoReturn: true, overpaymentTo: wallet }, wallet],
  ] as const) {
    const text = plain.replace('\nAccount: ', `\nAuto-return: yes\nOverpayment to: ${written}\nAccount: `)
    assert.equal(render(grammar, { ...loan, ...more }), text)
    assert.deepEqual(parse(grammar, text), { ...loan, ...more })
  }
  assert.throws(() => render(grammar, { ...loan, overpaymentTo: wallet }), /requires autoReturn/)
})
