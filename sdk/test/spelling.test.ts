import assert from 'node:assert/strict'
import test from 'node:test'
import { type Ask, connect, prepare } from '../src/index.js'
import { prepareUnsignedLoan, type UnsignedAsk } from '../src/unsigned/index.js'
import { Cluster, pin } from './mock.js'
import { testWallet } from './wallet.js'

test('prepare names unknown actions and misspelled fields, and ignores other properties', async t => {
  const cluster = new Cluster()
  const account = '5f0c9a1e7b3d2c445f0c9a1e7b3d2c44'
  cluster.nonces.set(account, 0n)
  const c = await connect({ nodes: [(await cluster.add(t)).url], pin })
  const { signer, address } = testWallet()
  const ask = (more: object) =>
    prepare(c, { action: 'Withdraw', signer, account, pool: 'usdt.eth', amount: '1000', to: address, ...more } as Ask)
  const rejects = (more: object, message: RegExp) => assert.rejects(ask(more), { code: 'MALFORMED', message })
  for (const action of ['withdraw', 'toString', undefined]) await rejects({ action }, /unknown action .*Withdraw/)
  for (const name of ['maxfee', 'max_fee', 'maxFees', 'maxFe', 'mxaFee', 'maxFea'])
    await rejects({ [name]: '1' }, RegExp(`"${name}".*"maxFee"`))
  await rejects({ signer: undefined, singer: signer }, /"singer".*"signer"/)
  await rejects({ to: undefined, recipient: address }, /"to".*"recipient"/)
  await rejects({ action: 'Open loan', autoreturn: true }, /"autoReturn"/)
  await assert.rejects(prepareUnsignedLoan(c, { overpaymentto: address } as unknown as UnsignedAsk), /"overpaymentTo"/)
  const { text } = await ask({ maxFee: '2', maxfee: '9', note: 'rent', id: 7, collateral: '1', fee: '3', externalSigners: [] })
  assert.match(text, /Max fee: 2\.0/)
})
