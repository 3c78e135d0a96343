import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { deficit, limitOf } from '../src/lib/limits.ts'
import type { Schemas } from '../src/lib/types.ts'

const holding = (position: Partial<Schemas['Position']>) =>
  ({ debtValue: '0', positions: [{ pool: 'usdt.eth', decimals: 6, supplied: '1000', ...position }] }) as Schemas['Health']
const withdrawal = (maxWithdraw: string, maxWithdrawLimit: string) =>
  limitOf(holding({ maxWithdraw, maxWithdrawLimit }), 'Withdraw', 'usdt.eth')

test('a limit below the supplied balance comes with its reason', () => {
  assert.deepEqual(withdrawal('1000', 'INSUFFICIENT_BALANCE'), { why: '' })
  assert.equal(withdrawal('900', 'DEFICIT_LIMIT').amount, '900')
  assert.match(withdrawal('900', 'DEFICIT_LIMIT').why, /deficit/)
  assert.equal(withdrawal('0', 'PAUSED').amount, '0')
  assert.match(withdrawal('0', 'PAUSED').why, /paused/)
})

test('a limit that interest lowers is shown with a margin', () => {
  assert.equal(withdrawal('500', 'MAX_LTV').amount, '499.5')
  assert.equal(limitOf(holding({ maxBorrow: '100', maxBorrowLimit: 'BORROW_CAP' }), 'Borrow', 'usdt.eth').amount, '99.9')
})

test('a pool names its deficit', () => {
  const pool = (fields: Partial<Pool>) => ({ symbol: 'USDT', decimals: 6, deficit: '0', ...fields }) as Pool
  assert.equal(deficit(pool({})), '')
  assert.match(deficit(pool({ deficit: '16952.001' })), /16,952\.01/)
})
