import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { CofferError, toDecimal } from '../src/index.js'
import { verifyProof } from '../src/keys/index.js'

interface Vectors {
  genesis: string
  proof: string
  shows: { Pool: string; Decimals: number; Supplied: string; Suspended: string; Total: string }[]
  spoilt: Record<string, string>
}
const v: Vectors = JSON.parse(readFileSync(new URL('../../testdata/proofs.json', import.meta.url), 'utf8'))

test("a proof across a change of the committee shows what the ledger's own check shows", () => {
  const shown = v.shows.map(p => {
    const [supplied, suspended, total] = [p.Supplied, p.Suspended, p.Total].map(n => toDecimal(n, p.Decimals))
    return { pool: p.Pool, supplied, suspended, total }
  })
  assert.deepEqual(verifyProof(v.genesis, v.proof).pools, shown)
})

test('a spoilt one is refused, whatever was changed', () => {
  assert.ok(Object.keys(v.spoilt).length > 20)
  for (const [what, proof] of Object.entries(v.spoilt)) {
    assert.throws(
      () => verifyProof(v.genesis, proof),
      (e: unknown) => e instanceof CofferError && e.code === 'PROOF_INVALID',
      what,
    )
  }
  assert.throws(
    () =>
      verifyProof(
        v.genesis.replace(/^./, c => (c === '0' ? '1' : '0')),
        v.proof,
      ),
    /different genesis/,
  )
  assert.throws(() => verifyProof(v.genesis, v.proof.slice(0, -2)), /the data is truncated/)
})

test('a proof verifies after an aborted epoch has used its number up', () => {
  const file = new URL('../../testdata/proof-aborted-epoch.json', import.meta.url)
  const { genesis, proof } = JSON.parse(readFileSync(file, 'utf8'))
  assert.equal(verifyProof(genesis, proof).pools.find(p => p.pool === 'btc')?.supplied, '1')
})
