import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { cutKeys, cutWarning } from '../src/lib/threshold-cut.ts'
import { type Told, warnings } from '../src/lib/warnings.ts'

test('a cut is announced once, and once more if it endangers the loan', () => {
  const pools = [{ id: 'btc', symbol: 'BTC' } as Pool]
  let told: Told = { level: 0, loss: '', suspended: false }
  let day = 10
  const observe = (healthFactorShown: string | null, targetBps = 4500) => {
    const cuts = [{ pool: 'btc', targetBps, nextStep: `2030-01-${day++}T12:00:00`, lastStep: '2030-02-10T12:00:00' }]
    const after = { cuts, healthFactorShown }
    const cut = healthFactorShown ? { ...cutKeys(after), text: cutWarning(after, pools) } : undefined
    const next = warnings(told, { factor: '2.00', loss: '', suspended: false, cut })
    told = next.told
    return next.messages.join()
  }
  assert.match(observe('1.10'), /BTC to 45% in steps from 10 Jan.* to 10 Feb.*would then be 1\.10\.$/)
  assert.equal(observe('1.05'), '')
  assert.match(observe('0.99'), /can be liquidated/)
  assert.equal(observe('1.01') + observe('0.98'), '')
  assert.match(observe('0.90', 4000), /to 40%/)
  assert.equal(observe(null), '')
  assert.match(observe('0.90', 4000), /to 40%/)
})
