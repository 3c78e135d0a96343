/** Decides when a change of an account deserves a notification. */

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
}

export interface Observed extends Omit<Told, 'level'> {
  /** The health factor, or null without debt. */
  factor: string | null
}

/** The messages that an observation calls for, and what the user knows after them. */
export function warnings(told: Told, now: Observed): { told: Told; messages: string[] } {
  const level = levelOf(now.factor === null ? Number.POSITIVE_INFINITY : Number(now.factor), told.level)
  const messages: string[] = []
  if (level !== 0 && (told.level === 0 || level < told.level)) {
    const risk = level === 1 ? 'Your loan can be liquidated now.' : 'Below 1, your loan can be liquidated.'
    messages.push(`Your health factor is ${now.factor}. ${risk} Add collateral or repay part of the debt.`)
  } else if (level !== told.level && now.factor !== null) messages.push(`Your health factor has recovered to ${now.factor}.`)
  if (now.loss !== '' && now.loss !== told.loss) messages.push('Some of your collateral was sold to repay your debt.')
  if (now.suspended && !told.suspended) messages.push('A deposit was suspended instead of credited.')
  return { told: { level, loss: now.loss || told.loss, suspended: now.suspended }, messages }
}
