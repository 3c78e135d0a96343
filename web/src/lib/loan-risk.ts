/** The debt and the risk of liquidation with which a request would leave its account. */
import { afterCut, type Holding, health, type Pool, soldBelow } from 'coffer-sdk'
import { costOf, type Debt } from './cost.ts'
import { worse } from './health.ts'
import type { Quote } from './quote.ts'
import { levels } from './warnings.ts'

export interface LoanRisk {
  debts: Debt[]
  /** The health factor for display, or null if it is unknown. */
  shown: string | null
  /** The health factor after any pending threshold cuts, or 0 if it is unknown. */
  lowest: number
  /** The prices at which liquidation starts if all other prices stay the same: of collateral that falls, and of debt that rises. */
  prices: { pool: Pool; price: string; rises: boolean }[]
  escrow: boolean
}

/** The balances of a new loan come from its message, because a preview has none if the loan could not be granted at once. */
function balancesAfter({ prepared: { command, preview }, pools }: Quote): { collateral: Holding[]; debts: Debt[] } | undefined {
  const held = (id: string, amount: string) => pools.filter(p => p.id === id && Number(amount) > 0).map(pool => ({ pool, amount }))
  const positions = preview.after?.positions ?? []
  const debts = positions.flatMap(p => held(p.pool, p.owed).map(debt => ({ ...debt, apy: p.borrowApy })))
  if (command.action === 'Open loan')
    return {
      collateral: held(command.collateralPool, command.collateral),
      debts: held(command.pool, command.amount).map(debt => ({ ...debt, apy: debts[0]?.apy })),
    }
  if (command.action === 'Open escrow') {
    const { escrow } = preview
    return {
      // An escrow has its own threshold, which no vote can cut.
      collateral: held('btc', escrow?.collateral ?? '0').map(({ pool: { thresholdCut: _, ...pool }, amount }) => ({
        pool: { ...pool, liquidationThresholdBps: escrow?.terms.thresholdBps ?? 0 },
        amount,
      })),
      debts: held(command.pool, command.amount).map(debt => ({ ...debt, fixedRateBps: escrow?.fixedRateBps })),
    }
  }
  const owes = (preview.after ?? preview.before)?.positions.some(p => Number(p.owed) > 0)
  if (command.action === 'Borrow' ? owes || !preview.after : command.action === 'Withdraw' && owes)
    return { collateral: positions.flatMap(p => held(p.pool, p.collateral)), debts }
  return undefined
}

/** Returns the liquidation price of each asset that has one, with stablecoins last. */
export function liquidationPrices(collateral: Holding[], debts: Holding[]): LoanRisk['prices'] {
  const ofCollateral = collateral.flatMap(({ pool }, i) => {
    const sold = !debts.some(debt => debt.pool.id === pool.id) && soldBelow(collateral, debts, i)
    return sold ? [{ pool, price: sold.price, rises: false }] : []
  })
  const weighted = (pool: Pool, amount = '0') => (Number(amount) * pool.liquidationThresholdBps) / 10_000
  const ofDebts = debts.flatMap(({ pool, amount }) => {
    // The price of an asset that is also collateral changes both sides.
    const net = Number(amount) - weighted(pool, collateral.find(held => held.pool.id === pool.id)?.amount)
    const others = (all: Holding[]) => all.filter(held => held.pool.id !== pool.id)
    const coverUsd = others(collateral).reduce((sum, held) => sum + weighted(held.pool, health([held], []).collateralValue), 0)
    const marginUsd = coverUsd - Number(health([], others(debts)).debtValue)
    const rises = net > 0
    return marginUsd * net > 0 && pool.price && !(rises && pool.stable) ? [{ pool, price: (marginUsd / net).toFixed(8), rises }] : []
  })
  return [...ofCollateral, ...ofDebts].sort((a, b) => Number(a.pool.stable) - Number(b.pool.stable))
}

/** Returns undefined unless the request would be accepted, and either borrows or withdraws while there is debt. */
export function riskOf(quote: Quote | undefined): LoanRisk | undefined {
  const balances = quote?.prepared.preview.code === 'OK' && balancesAfter(quote)
  if (!quote || !balances) return undefined
  const { collateral, debts } = balances
  const { command, preview } = quote.prepared
  const own = health(collateral, debts)
  const shown = preview.after?.unknown ? null : worse(preview.escrow ?? preview.after, own)
  const cut = collateral.map(held => ({ ...held, pool: afterCut(held.pool) }))
  return {
    debts,
    shown,
    lowest: Math.min(Number(shown), Number(health(cut, debts).healthFactorShown)),
    prices: liquidationPrices(collateral, debts),
    escrow: command.action === 'Open escrow',
  }
}

/** A loan is risky if it begins below the first warning level. */
export const isRisky = (factor: number) => levels.some(level => factor < level)

const monthlyUsd = (risk: LoanRisk) => risk.debts.reduce((sum, d) => sum + Number(costOf(d).monthly) * Number(d.pool.price?.high ?? 0), 0)

/**
 * Whether the user still has to accept a risk. Prices waver between previews, so an acceptance lasts until the health factor has
 * fallen by more than 1% or the cost has risen by more than 10%.
 */
export function needsConsent(risk: LoanRisk | undefined, accepted: LoanRisk | undefined): boolean {
  if (!risk || !isRisky(risk.lowest)) return false
  return !accepted || risk.lowest < accepted.lowest * 0.99 || monthlyUsd(risk) > monthlyUsd(accepted) * 1.1
}
