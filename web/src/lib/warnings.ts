/** Decides when a change of an account deserves a notification. */
import type { Schemas } from './types.ts'

/** The default warning levels of `coffer notify`. */
export const levels = [1.5, 1.2, 1.05, 1]
/** A level ends only this far above its threshold, so that a wavering price does not repeat the warning. */
const recovery = 1.03

/** The lowest level that a health factor is below, or 0 for none. */
export function levelOf(factor: number, previous: number): number {
  return levels.filter(level => factor < level * (previous !== 0 && previous <= level ? recovery : 1)).at(-1) ?? 0
}

/** What the user has been told about an account. */
export interface Told {
  level: number
  /** The ID of the newest liquidation or sale of collateral. */
  loss: string
  suspended: boolean
  /** The newest message about an escrow loan. */
  escrow?: string | undefined
  /** The pending cuts of liquidation thresholds, and whether they would take the health factor below 1. */
  cut?: { targets: string[]; urgent: boolean; text: string } | undefined
}

export interface Observed extends Omit<Told, 'level'> {
  /** The health factor, or null without debt. */
  factor: string | null
  /** The newest loss was a liquidation. */
  liquidated?: boolean
}

/** The distances from an escrow loan's due height at which the ledger warns, in blocks. */
const dueWarnings = [
  [144, 'one day'],
  [1008, 'one week'],
  [2016, 'two weeks'],
] as const

/** What the borrower of an escrow loan needs to hear. The text changes only when there is something new. */
export function escrowNews(escrow: Pick<Schemas['Escrow'], 'phase' | 'height' | 'dueHeight' | 'releasable'>): string | undefined {
  if (escrow.phase === 'SEIZED' || escrow.phase === 'COLLECTING') return 'Your escrow loan is being liquidated.'
  if (Number(escrow.releasable) > 0) return 'Your escrow loan has ended. Release your bitcoin now.'
  if (escrow.phase !== 'ACTIVE') return undefined
  const left = escrow.dueHeight - escrow.height
  if (left <= 0) return 'Your escrow loan is due, so it can be liquidated even if it is healthy. Repay it now.'
  const within = dueWarnings.find(([blocks]) => left <= blocks)?.[1]
  return within && `Your escrow loan is due within about ${within}. After that, it can be liquidated even if it is healthy.`
}

/** The messages that an observation calls for, and what the user knows after them. */
export function warnings(told: Told, now: Observed): { told: Told; messages: string[] } {
  const level = levelOf(now.factor === null ? Number.POSITIVE_INFINITY : Number(now.factor), told.level)
  const messages: string[] = []
  if (level !== 0 && (told.level === 0 || level < told.level)) {
    const risk = level === 1 ? 'Your loan can be liquidated now.' : 'Below 1, your loan can be liquidated.'
    messages.push(`Your health factor is ${now.factor}. ${risk} Add collateral or repay part of the debt.`)
  } else if (level !== told.level && now.factor !== null) messages.push(`Your health factor has recovered to ${now.factor}.`)
  if (now.loss !== '' && now.loss !== told.loss)
    messages.push(
      now.liquidated
        ? 'Your loan was liquidated in part or in full. A liquidator took collateral, including a penalty.'
        : 'Some of your collateral was sold to repay your debt.',
    )
  if (now.suspended && !told.suspended) messages.push('A deposit was suspended instead of credited.')
  if (now.escrow && now.escrow !== told.escrow) messages.push(now.escrow)
  let cut = now.cut
  if (cut && (cut.targets.some(target => !told.cut?.targets.includes(target)) || (cut.urgent && !told.cut?.urgent))) messages.push(cut.text)
  else if (cut && told.cut?.urgent) cut = { ...cut, urgent: true } // A wavering price must not repeat the warning.
  return {
    told: { level, loss: now.loss || told.loss, suspended: now.suspended, ...(now.escrow && { escrow: now.escrow }), ...(cut && { cut }) },
    messages,
  }
}
