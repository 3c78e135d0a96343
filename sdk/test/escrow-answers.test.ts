// Validation must accept all that an honest node sends, and must not leave a client with a dishonest one.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { payee } from '../src/address.js'
import { escrowOffer } from '../src/escrow/offer.js'
import { checkReport, type Report } from '../src/escrow/report.js'
import { validTerms } from '../src/escrow/terms.js'
import { connect, pools, read } from '../src/index.js'
import { Cluster, pin } from './mock.js'

const [vector] = JSON.parse(readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'))

test('a loan can be paid to a principal with a whole subaccount', () => {
  // It has the shape and length of the longest address that the ledger accepts on the Internet Computer.
  const account = `${'abcde-'.repeat(10)}abe-abcdefg.${'12'.repeat(32)}`
  assert.equal(account.length, 136)
  const loan = { phase: 'ACTIVE', coins: [], signedCollateral: '0.5', feeReserve: '0', to: `icp:${'a'.repeat(32)}:${account}` }
  checkReport(loan as unknown as Report, validTerms(vector.terms))
  assert.equal(payee(loan.to), loan.to)
  assert.throws(() => payee(`${loan.to}1`), { code: 'MALFORMED' })
})

test('a read with an invalid answer fails over to the next node', async t => {
  const cluster = new Cluster()
  const liar = await cluster.add(t, (path, answer) => {
    if (path.includes('/why')) answer.amount = 'text'
  })
  const c = await connect({ nodes: [liar.url, (await cluster.add(t)).url], pin })
  assert.equal(Object(await read(c, '/v1/outflows/{id}/why', { id: 1 })).amount, '1.5')
})

test('after invalid conditions for escrow loans, the retry reaches the next node', async t => {
  const cluster = new Cluster()
  const offering = (offered: boolean) =>
    cluster.add(t, (path, _, to) => path.startsWith('/v1/escrows') && to.end(JSON.stringify({ offered })))
  const c = await connect({ nodes: [(await offering(true)).url, (await offering(false)).url], pin })
  await assert.rejects(escrowOffer(c), { code: 'INVALID_ANSWER' })
  assert.equal(await escrowOffer(c), undefined)
})

test('assets and pools have only names that the ledger could list', async t => {
  const dai = { id: 'dai.base-2', symbol: 'DAI2', decimals: 30, chain: 'base-2' }
  const lies = [{ id: 'send it' }, { symbol: 'BTC to me' }, { chain: 'eth, or me' }, { decimals: 31 }, { symbol: ['DAI'] }]
  const invalid = lies.map((lie, i) => ({ ...dai, id: `x${i}`, ...lie }))
  const answers: Record<string, object> = {
    '/v1/assets': { assets: [dai, ...invalid] },
    '/v1/pools': { pools: [{ id: 'btc', pool: dai.id, symbol: 'text', decimals: 2, chain: 'text' }, { ...dai, id: 'new' }, ...invalid] },
  }
  const { url } = await new Cluster().add(t, (path, _, to) => answers[path] && to.end(JSON.stringify(answers[path])))
  const c = await connect({ nodes: [url], pin })
  assert.deepEqual(
    [dai, ...invalid].filter(a => c.assets[a.id]),
    [dai],
  )
  assert.deepEqual(await pools(c), [
    { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', stable: false },
    { ...dai, id: 'new', stable: false },
  ])
})
