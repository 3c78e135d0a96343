/**
 * The payment link of a loan that this browser opened last. A link cannot report its result, so the app only reminds the user of it.
 * It never takes the payment as made, and never hides a way to pay because of it.
 */
import { net } from './cluster.svelte.ts'
import { store, stored } from './storage.ts'
import type { Schemas } from './types.ts'

type Activity = Schemas['Activity']

export interface Payment {
  pool: string
  purpose: 'supply' | 'repay'
  /** In whole coins. */
  amount: string
}

interface OpenedLink extends Payment {
  at: number
  /** What the page listed at the same address when the link was opened. */
  listed: number
}

/** A transfer with a low fee can wait for hours, and a loan waits a day for its collateral. */
const remindMillis = 86_400_000

const keyOf = (account: string) => `coffer.link.${account}`
const listed = (activities: Activity[], { pool, purpose }: Payment) =>
  activities.filter(a => a.kind === purpose && a.pool === pool).reduce((sum, a) => sum + Number(a.amount), 0)

/** Counts the changes of the storage, which is not reactive itself. */
let revision = $state(0)
addEventListener('storage', () => revision++)

function save(account: string, link: OpenedLink | undefined) {
  try {
    store(keyOf(account), link)
    revision++
  } catch {
    // The link works without a reminder.
  }
}

export const noteLink = (account: string, payment: Payment, activities: Activity[]) =>
  save(account, { ...payment, at: Date.now(), listed: listed(activities, payment) })

export const forgetLink = (account: string) => save(account, undefined)

/**
 * The link to remind the user of. The reminder ends while the page's own snapshot lists a further half of its amount, which
 * allows for fees but not for a stranger's dust. Nothing is stored about that, so it returns beside a node that lags.
 */
export function openedLink(account: string, activities: Activity[]): OpenedLink | undefined {
  void revision
  const link = stored<OpenedLink>(keyOf(account))
  return link && net.now - link.at < remindMillis && listed(activities, link) - link.listed < Number(link.amount) / 2 ? link : undefined
}
