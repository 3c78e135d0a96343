/** Sorts what a wallet has into the lists of the dashboard. Every balance and every unfinished transfer appears in one of them. */
import { toDecimal, toUnits } from 'coffer-sdk'
import { coins, exact } from './format.ts'
import { isDue, type Leftover, leftovers } from './leftovers.ts'
import { isOnItsWay, isStuck, positionIn } from './position.ts'
import { ending, wasLiquidated } from './story.ts'
import { wasReturned } from './token-return.ts'
import type { Pool, Schemas } from './types.ts'
import { onNetwork, refusal, which } from './words.ts'

type Account = Schemas['Account']

export interface Holding {
  account: Account
  activities: Schemas['Activity'][]
}

const usdDecimals = 8
const positive = (amount: string | undefined) => Number(amount ?? 0) > 0
export const hasDebt = (account: Account) => account.health.positions.some(p => positive(p.owed))

/** The values of one account in US dollars. Accounts do not secure each other, so the values of several are never added up. */
export function totals({ health, escrow }: Account, pools: Pool[]) {
  const sum = (field: 'suppliedValue' | 'owedValue') => health.positions.reduce((n, p) => n + toUnits(p[field] || '0', usdDecimals), 0n)
  const price = toUnits(pools.find(p => p.id === 'btc')?.price?.low ?? '0', usdDecimals)
  const escrowed = (toUnits(escrow?.balance ?? '0', 8) * price) / 10n ** 8n
  return { supplied: toDecimal(sum('suppliedValue') + escrowed, usdDecimals), owed: toDecimal(sum('owedValue'), usdDecimals) }
}

/** Whether an account is a simple loan or an escrow loan, which only its own collateral secures. */
export const isLoan = (account: Account) => Boolean(account.loan || account.escrow)

/** Coins that wait for their owner. */
export interface Claimable extends Leftover {
  account: Account
}

export function claimables({ account, activities }: Holding, pools: Pool[]): Claimable[] {
  const { loan } = account
  const rows = leftovers(account, activities, pools).filter(row => !row.outflow)
  for (const pool of pools) {
    const position = positionIn(account, pool.id)
    if (!loan && position?.suspense) {
      const { amount, reason, tooSmall } = position.suspense
      const overpaid = account.escrow?.ending === 'repaid' && account.escrow.terms.asset === pool.id
      const row = { id: `suspended ${pool.id}`, name: overpaid ? 'Overpayment' : 'Suspended deposit', pool, amount, most: amount }
      if (tooSmall)
        rows.push({ ...row, advice: `It ${overpaid ? '' : 'was not credited, and '}is too small to claim at the current network fee.` })
      else if (account.escrow) rows.push({ ...row, advice: 'It is not collateral, and earns no interest.', action: 'Claim' })
      else rows.push({ ...row, advice: `It was not credited. ${refusal(reason)}`, action: 'Claim' })
    }
    const id = `supplied ${pool.id}`
    const released = loan?.collateralPool === pool.id && loan.phase !== 'WAITING' && !hasDebt(account)
    if (released && position && positive(position.supplied) && !rows.some(row => row.id === id)) {
      const row = { id, name: 'Collateral', pool, amount: position.supplied, most: position.maxWithdraw }
      if (loan.phase === 'OVER' || loan.receipt || isDue(loan.autoReturn?.collateral))
        rows.push({ ...row, advice: 'It will be returned automatically.' })
      else rows.push({ ...row, advice: 'The loan has no debt, so you can withdraw it.', action: 'Withdraw' })
    }
  }
  return rows.map(row => ({ ...row, id: `${account.id} ${row.id}`, account }))
}

const unfinished = ['action_required', 'processing', 'confirming']

/** Deposits and payouts that are on their way. Suspended deposits are claimables, and a sweep is part of its deposit. */
export function transfers({ activities }: Holding): Schemas['Activity'][] {
  const sweeps = new Set(activities.flatMap(a => (a.inflow && a.outflow ? [`outflow:${a.outflow}`] : [])))
  return activities.filter(
    a =>
      a.kind !== 'loan' &&
      !/^escrow/.test(a.kind) &&
      a.state !== 'SUSPENSE' &&
      (unfinished.includes(a.status) || isOnItsWay(a) || isStuck(a)) &&
      !a.paid &&
      !wasReturned(a, activities) &&
      !sweeps.has(a.id),
  )
}

export interface LoanSummary {
  account: Account
  /** The debt and the collateral, or the terms while there is no debt. */
  title: string
  state: string
  /** The label of the link to the loan page. */
  next: string
  /** The loan has no debt and no balance, and expects no deposit. */
  closed: boolean
}

function escrowSummary(account: Account, escrow: Schemas['Escrow']): LoanSummary {
  const { phase, terms, balance } = escrow
  const take = positionIn(account, terms.asset)
  const held = coins(phase === 'WAITING' ? escrow.signedCollateral : balance, { symbol: 'BTC', decimals: 8 })
  const owed = take && positive(take.owed) ? `${coins(take.owed, take, 'up')}${which(take)}` : 'Loan'
  const line = { account, title: `${owed} against ${held} in escrow`, next: 'View loan', closed: false }
  if (phase === 'WAITING') return { ...line, state: escrow.missing ? 'Waiting for your bitcoin' : 'Not granted yet' }
  if (phase === 'ACTIVE') return { ...line, state: 'Active', next: 'Repay or manage' }
  if (phase === 'SEIZED' || phase === 'COLLECTING') return { ...line, state: 'Being liquidated' }
  const state = escrow.ending === 'collected' ? 'Liquidated' : 'Ended'
  if (positive(escrow.releasable)) return { ...line, title: `${held} in escrow`, state, next: 'Release your bitcoin' }
  return { ...line, state, closed: !positive(balance) }
}

export function summary(account: Account, activities: Holding['activities'] = []): LoanSummary | undefined {
  const { loan, health } = account
  if (account.escrow) return escrowSummary(account, account.escrow)
  if (!loan) return undefined
  const coin = (pool: string) => positionIn(account, pool) ?? { pool, symbol: pool, decimals: 8 }
  const give = coin(loan.collateralPool)
  const list = (field: 'owed' | 'supplied') =>
    health.positions
      .filter(p => positive(p[field]))
      .map(p => coins(p[field], p, field === 'owed' ? 'up' : 'down') + which(p))
      .join(' and ')
  const named = (amount: string, pool: string) => coins(amount, coin(pool)) + which(coin(pool))
  const title = `${named(loan.amount, loan.pool)} against ${named(loan.collateral, loan.collateralPool)}`
  const terms = { account, title, next: 'View loan', closed: false }
  const active = wasLiquidated(activities) ? 'Active, after a liquidation' : 'Active'
  if (hasDebt(account))
    return { ...terms, title: `${list('owed')} against ${list('supplied') || 'no collateral'}`, state: active, next: 'Repay or manage' }
  if (loan.phase === 'WAITING' && positive(loan.missing))
    return { ...terms, state: `Waiting for ${exact(loan.missing ?? '0', give)}${onNetwork(give)}`, next: 'Send collateral' }
  if (loan.phase === 'WAITING') return { ...terms, state: 'Deposit pending' }
  const ended = loan.phase === 'GRANTED' ? ending(undefined, wasLiquidated(activities), false) : 'Expired'
  const left = list('supplied') || (health.positions.some(p => p.suspense) ? 'a suspended deposit' : '')
  return { ...terms, state: left ? `${ended}, with ${left} left` : ended, closed: !left }
}
