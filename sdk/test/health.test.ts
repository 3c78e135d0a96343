import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { afterCut, type Holding, health, mostLoan, type Pool, soldBelow, toDecimal } from '../src/index.js'

interface Position {
  decimals: string
  price: string
  supply: string
  debt: string
  lt: string
  ltv: string
}
interface Vector {
  id: string
  kind: string
  in: { positions: Position[]; index: string; cash: string | null }
  out: Record<string, string | null>
}

const all: Vector[] = JSON.parse(
  readFileSync(new URL('../../../ledger/internal/lending/testdata/lending.json', import.meta.url), 'utf8'),
).vectors
const of = (kind: string): Vector[] => all.filter(v => v.kind === kind)

const pool = (p: Position, cash?: string | null): Pool => {
  const decimals = Number(p.decimals)
  const price = toDecimal(p.price, 8)
  const some = { decimals, ltvBps: Number(p.ltv), liquidationThresholdBps: Number(p.lt), price: { low: price, high: price }, stable: false }
  return { ...some, cash: cash ? toDecimal(cash, decimals) : '1000000000000' } as Pool
}
const held = (ps: Position[], what: 'supply' | 'debt'): Holding[] =>
  ps.map(p => ({ pool: pool(p), amount: toDecimal(p[what], Number(p.decimals)) }))

test("health is the ledger's", () => {
  assert.ok(of('health').length > 10)
  for (const v of of('health')) {
    const got = health(held(v.in.positions, 'supply'), held(v.in.positions, 'debt'))
    assert.deepEqual(
      [got.collateralValue, got.debtValue, got.healthFactor, got.ltvBps, got.maxLtvBps, got.liquidationLtvBps],
      [
        toDecimal(v.out.coll_value!, 8),
        toDecimal(v.out.debt_value!, 8),
        v.out.hf ? toDecimal(v.out.hf, 18) : null,
        v.out.ltv_bps === null ? null : Number(v.out.ltv_bps),
        Number(v.out.avg_ltv_bps),
        Number(v.out.avg_lt_bps),
      ],
      v.id,
    )
  }
})

test('so is the price below which collateral is sold, and the most that a new loan may be', () => {
  for (const v of of('liquidation_price')) {
    const got = soldBelow(held(v.in.positions, 'supply'), held(v.in.positions, 'debt'), Number(v.in.index))
    assert.equal(got?.price ?? null, v.out.price ? toDecimal(v.out.price, 8) : null, v.id)
  }
  const fresh = of('max_borrow').filter(v => v.in.positions.every(p => p.debt === '0'))
  assert.ok(fresh.length > 1)
  for (const v of fresh) {
    const wanted = v.in.positions[Number(v.in.index)]!
    assert.equal(mostLoan(held(v.in.positions, 'supply'), pool(wanted, v.in.cash)), toDecimal(v.out.amount!, Number(wanted.decimals)), v.id)
  }
})

test('what is not healthy is never shown as 1.00', () => {
  const btc = pool({ decimals: '8', price: '100000000', supply: '0', debt: '0', lt: '10000', ltv: '9000' })
  const shown = (collateral: string): string | null =>
    health([{ pool: btc, amount: collateral }], [{ pool: btc, amount: '1000' }]).healthFactorShown
  assert.deepEqual(['996', '999.99999999', '1000', '1004.9', '1005', '2000'].map(shown), ['0.99', '0.99', '1.00', '1.00', '1.01', '2.00'])
})

test('afterCut gives the health that a passed cut implies', () => {
  const now = pool({ decimals: '8', price: '100000000', supply: '0', debt: '0', lt: '7400', ltv: '7000' })
  const factor = (p: Pool) => health([{ pool: afterCut(p), amount: '500' }], [{ pool: now, amount: '300' }]).healthFactorShown
  assert.equal(factor(now), '1.23')
  assert.equal(factor({ ...now, thresholdCut: { pool: 'btc', targetBps: 4500, nextStep: '', lastStep: '' } }), '0.75')
})
