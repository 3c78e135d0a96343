import assert from 'node:assert/strict'
import test from 'node:test'
import { maxFeeOnTop } from '../src/fee.js'
import { type Ask, accountOf, connect, prepare } from '../src/index.js'
import { Cluster, pin } from './mock.js'

const to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const signer = `eip155:1337:${to}`
const link = 'bitcoin:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080?amount=1'

test('the fee is added on request, and for a payment link with an amount', async t => {
  const cluster = new Cluster() // It quotes a fee of 1,000,000 base units, and suggests twice as much.
  const c = await connect({ nodes: [(await cluster.add(t)).url], pin })
  cluster.nonces.set(accountOf(c, signer), 1n)
  const usdt = { signer, action: 'Withdraw', pool: 'usdt.eth', amount: '100', to } as const
  const loan = { signer, action: 'Open loan', pool: 'btc', amount: '1', collateralPool: 'usdt.eth', collateral: '1' } as const
  for (const [ask, amount, maxFee] of [
    [usdt, '100.000000', '2.000000'],
    [{ ...usdt, feeOnTop: true }, '101.250000', '1.250000'],
    [{ ...usdt, feeOnTop: true, maxFee: '3' }, '103.000000', '3.000000'],
    [{ ...usdt, action: 'Borrow', pool: 'btc', amount: '1', to: link }, '1.01250000', '0.01250000'],
    [{ ...usdt, action: 'Borrow', pool: 'btc', amount: '1', to: link, maxFee: '0.5' }, '1.01250000', '0.01250000'],
    [{ ...loan, to: link, refundTo: to }, '1.02000000', '0.02000000'],
  ] satisfies [Ask, string, string][]) {
    const { text } = await prepare(c, ask)
    assert.ok(text.includes(`\nAmount: ${amount} `) && text.includes(`\nMax fee: ${maxFee} `), text)
  }
  await assert.rejects(prepare(c, { ...usdt, amount: 'max', feeOnTop: true }), /only to a fixed amount/)
  await assert.rejects(prepare(c, { signer, action: 'Claim', pool: 'btc', to: link }), /minus the network fee/)
  await assert.rejects(prepare(c, { ...loan, pool: 'usdt.eth', to, collateralPool: 'btc', refundTo: link }), /minus the network fee/)
})

test('the maximum fee on top is one that the ledger accepts', async () => {
  const quoting = (fee: (to?: string, amount?: bigint) => number) => async (to?: string, amount?: bigint) => ({
    fee: String(fee(to, amount)),
    suggestedMaxFee: '9999',
    ageSeconds: 0,
  })
  const cheapPayee = quoting(to => (to ? 40 : 100))
  const newTokenAccount = quoting(to => (to ? 400 : 100))
  const secondCoin = quoting((_, amount = 0n) => (amount > 1000n ? 200 : 100))
  assert.equal(await maxFeeOnTop('Withdraw', 'eip155:1:a', 1000n, cheapPayee), 125n)
  assert.equal(await maxFeeOnTop('Withdraw', 'solana:x:a', 1000n, newTokenAccount), 500n)
  assert.equal(await maxFeeOnTop('Withdraw', 'bip122:x:a', 1000n, secondCoin), 250n)
  assert.equal(await maxFeeOnTop('Open loan', 'icp:x:a', 1000n, cheapPayee), 100n)
})
