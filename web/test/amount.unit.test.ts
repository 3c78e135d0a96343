import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pendingAmount } from '../src/lib/pending-amount.ts'

test('an entered amount survives a reload, but is not asked for again after a deposit', () => {
  const form = { much: '', known: '' }
  const before = [{ txid: 'a' }]
  pendingAmount(form, () => before).value = '500'
  assert.equal(pendingAmount(form, () => before).value, '500')
  const later = pendingAmount(form, () => [{ txid: 'b' }, ...before])
  assert.equal(later.value, '')
  later.value = '20'
  assert.equal(later.value, '20')
})
