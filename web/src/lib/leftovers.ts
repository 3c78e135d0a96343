/** The coins of a simple loan's account that its owner could overlook, each with what to do about it. */
import type { Pool } from 'coffer-sdk'
import { canSign } from 'coffer-sdk/utxo.ts'
import { coins, when } from './format.ts'
import { positionIn } from './position.ts'
import type { Schemas } from './types.ts'
import { fromNode, refusal } from './words.ts'

export interface Leftover {
  id: string
  name: string
  pool: Pool
  amount: string
  advice: string
  /** The request that takes it out, if one is needed and possible. */
  action?: 'Withdraw' | 'Claim'
  /** The most that this request can take now. */
  most: string
  /** The payout that returns it. */
  outflow?: number
}

/** Whether an automatic return has yet to make its payout. */
export const isDue = (leg: Schemas['Return'] | undefined) => leg?.state === 'CONFIRMING' || leg?.state === 'WAITING'

export function leftovers(account: Schemas['Account'], activities: Schemas['Activity'][], pools: Pool[]): Leftover[] {
  const { loan } = account
  if (!loan) return []
  const rows: Leftover[] = []
  const signable = !loan.receipt || account.controllers.some(canSign)
  for (const pool of pools) {
    const position = positionIn(account, pool.id)
    if (!position) continue
    const leg = [loan.autoReturn?.collateral, loan.autoReturn?.overpayment].find(r => r?.pool === pool.id)
    const isCollateral = pool.id === loan.collateralPool
    const automatic = isDue(leg) && 'It will be returned automatically.'
    const waits = leg?.retryAt ? ` The last payout failed. Next attempt: ${when(leg.retryAt)}.` : leg?.waits ? ` ${refusal(leg.waits)}` : ''
    const unsigned =
      leg && leg.state !== 'COMPLETE'
        ? 'It is returned automatically once the loan has ended.'
        : `It is not returned automatically, and ${signable ? 'stays here unless the return address can sign' : 'nobody can sign for it'}.`

    const returned = !isCollateral && leg?.state !== 'FAILED' && activities.find(a => a.id === `outflow:${leg?.outflow}`)
    if (leg?.outflow && returned && returned.state !== 'REFUNDED') {
      const advice = `It ${returned.paid ? 'has been' : 'is being'} returned.`
      rows.push({ id: `returned ${pool.id}`, name: 'Overpayment', pool, amount: returned.amount, advice, most: '0', outflow: leg.outflow })
    }

    // The collateral has its own part of the page until the loan has ended and Coffer has returned what it could.
    const ended = loan.phase === 'RETURNED' || leg?.state === 'COMPLETE'
    if (Number(position.supplied) > 0 && (!isCollateral || ended)) {
      const unpaid = activities.some(a => a.kind === 'borrow' && a.pool === pool.id && a.state === 'REFUNDED')
      const name = isCollateral ? 'Remaining collateral' : pool.id === loan.pool && !unpaid ? 'Overpayment' : 'Balance'
      const row = { id: `supplied ${pool.id}`, name, pool, amount: position.supplied, most: position.maxWithdraw }
      if (automatic) rows.push({ ...row, advice: automatic + waits })
      else if (Number(position.supplied) < Number(pool.minWithdraw))
        rows.push({ ...row, advice: `It is below the minimum withdrawal of ${coins(pool.minWithdraw, pool, 'up')}.` })
      else if (Number(position.supplied) <= Number(pool.payoutFee.fee))
        rows.push({ ...row, advice: `It does not cover the network fee of about ${coins(pool.payoutFee.fee, pool, 'up')}.` })
      else rows.push({ ...row, advice: loan.receipt ? unsigned : 'It earns interest until you withdraw it.', action: 'Withdraw' })
    }

    const { suspense } = position
    if (suspense) {
      const row = { id: `suspended ${pool.id}`, name: 'Suspended deposit', pool, amount: suspense.amount, most: suspense.amount }
      // The node explains a suspended deposit, including one that protects the loan and cannot be claimed.
      const detail = activities.find(a => a.pool === pool.id && a.state === 'SUSPENSE' && a.detail)?.detail
      const why = fromNode(detail) || `It was not credited. ${refusal(suspense.reason)}`
      if (suspense.tooSmall) rows.push({ ...row, advice: 'It was not credited, and is too small to claim at the current network fee.' })
      else if (automatic) rows.push({ ...row, advice: automatic + waits })
      else rows.push({ ...row, advice: loan.receipt ? `${why} ${unsigned}` : why, action: 'Claim' })
    }
  }
  return signable ? rows : rows.map(({ action: _, ...row }) => row)
}
