import assert from 'node:assert/strict'
import test from 'node:test'
import { accountOf, connect, prepare } from '../src/index.js'
import { Cluster, type Json, pin } from './mock.js'

const signer = 'eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'

test('max is the most that is possible now', async t => {
  const cluster = new Cluster()
  let position: Json
  const node = await cluster.add(t, (path, answer) => {
    if (path.startsWith('/v1/accounts/')) answer.health = { debtValue: '1', positions: [{ pool: 'usdt.eth', decimals: 6, ...position }] }
  })
  const c = await connect({ nodes: [node.url], pin })
  cluster.nonces.set(accountOf(c, signer), 1n)
  const supplied = '1000000000'
  for (const [action, at, amount] of [
    ['Withdraw', { supplied, maxWithdraw: supplied, maxWithdrawLimit: 'INSUFFICIENT_BALANCE' }, 'max'],
    ['Withdraw', { supplied, maxWithdraw: '700000000', maxWithdrawLimit: 'NO_LIQUIDITY' }, '700.000000'],
    ['Withdraw', { supplied, maxWithdraw: '700000000', maxWithdrawLimit: 'MAX_LTV' }, '699.300000'],
    ['Borrow', { maxBorrow: '500000000', maxBorrowLimit: 'OUTFLOW_CAP' }, '500.000000'],
    ['Repay from supply', { supplied, owed: '900000000', maxRepayFromSupply: '900000000' }, 'max'],
    ['Repay from supply', { supplied, owed: '900000000', maxRepayFromSupply: '300000000' }, '300.000000'],
  ] as const) {
    position = at
    const common = { signer, pool: 'usdt.eth', amount: 'max' }
    const { text } = await prepare(c, action === 'Repay from supply' ? { action, ...common } : { action, ...common, to })
    assert.match(text, new RegExp(`\nAmount: ${amount} USDT\n`))
  }
})
