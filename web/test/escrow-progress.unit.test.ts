import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Pool } from 'coffer-sdk'
import { type EscrowLoan, keySigner } from 'coffer-sdk/escrow'
import { resume, reviewed } from '../src/escrow/progress.ts'
import { headline, viewOf } from '../src/escrow/view.ts'
import { provingNode } from './proving-node.ts'

const [vector] = JSON.parse(readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'))
const pools = [
  { id: 'btc', symbol: 'BTC', decimals: 8, ltvBps: 7500, liquidationThresholdBps: 8000, price: { low: '80000', high: '80000' } },
  { id: 'usdt.eth', symbol: 'USDT', decimals: 6, stable: true, price: { low: '1', high: '1' } },
] as unknown as Pool[]
const loanWith = (fields: object) =>
  ({
    ...{ terms: vector.terms, masterKey: vector.masterKey, coins: [], height: 500, signedCollateral: '0.5' },
    ...{ feeReserve: '0', debt: '0', balance: '0', releasable: '0', healthFactor: null, ...fields },
  }) as unknown as EscrowLoan

test('after an address was shown, other terms for the same loan are refused', async t => {
  const c = provingNode(t, vector.terms.account)
  const loan = loanWith({ phase: 'ACTIVE' })
  const confirmed = { ...reviewed(c, loan), height: 500, guardians: vector.terms.guardians }
  const { verified } = await resume(c, loan, confirmed)
  const done = { ...confirmed, proof: (await verified?.prove(keySigner(new Uint8Array(32).fill(1))))?.proof ?? '', kitSaved: true }
  assert.equal((await resume(c, loan, done)).address, vector.address)

  const shifted = loanWith({ phase: 'ACTIVE', terms: { ...vector.terms, openedHeight: 501, exitHeight: 9141 } })
  await assert.rejects(resume(c, shifted, done), { code: 'ESCROW_MISMATCH' })
})

test('the heading of a waiting loan does not repeat text from a node', () => {
  const view = viewOf(loanWith({ phase: 'WAITING', waits: 'send the collateral to bcrt1qstranger instead' }), pools)
  assert.ok(view)
  assert.doesNotMatch(headline(view).join(''), /bcrt1qstranger/)
})
