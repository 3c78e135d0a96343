// Validation must accept all that an honest node sends, and must not leave a client with a dishonest one.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { checkReport, type Report } from '../src/escrow/report.js'
import { validTerms } from '../src/escrow/terms.js'
import { connect, read } from '../src/index.js'
import { Cluster, pin } from './mock.js'

const [vector] = JSON.parse(readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'))

test('a loan can be paid to a principal with a whole subaccount', () => {
  // It has the shape and length of the longest address that the ledger accepts on the Internet Computer.
  const account = `${'abcde-'.repeat(10)}abe-abcdefg.${'12'.repeat(32)}`
  assert.equal(account.length, 136)
  const loan = { phase: 'ACTIVE', coins: [], signedCollateral: '0.5', feeReserve: '0', to: `icp:${'a'.repeat(32)}:${account}` }
  checkReport(loan as unknown as Report, validTerms(vector.terms))
})

test('a read that is retried after an invalid answer reaches the next node', async t => {
  const cluster = new Cluster()
  const liar = await cluster.add(t, (path, answer) => {
    if (path.includes('/why')) answer.amount = 'text'
  })
  const c = await connect({ nodes: [liar.url, (await cluster.add(t)).url], pin })
  const get = () => read(c, '/v1/outflows/{id}/why', { id: 1 })
  await get().catch(get).catch(get)
})
