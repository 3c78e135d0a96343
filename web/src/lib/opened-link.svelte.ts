/**
 * The payment links of a loan that this browser has opened. A link cannot report its result, so the app only reminds the user of it.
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

const sameAddress = (a: Payment, b: Payment) => a.pool === b.pool && a.purpose === b.purpose

function recent(account: string): OpenedLink[] {
  void revision
  const links = stored<OpenedLink[]>(keyOf(account))
  return Array.isArray(links) ? links.filter(link => net.now - link.at < remindMillis) : []
}

function save(account: string, links: OpenedLink[]) {
  try {
    store(keyOf(account), links.length > 0 ? links : undefined)
    revision++
  } catch {
    // The link works without a reminder.
  }
}

/**
 * The links to remind the user of. A reminder ends while the page's own snapshot lists a further half of its amount, which
 * allows for fees but not for a stranger's dust. Nothing is stored about that, so it returns beside a node that lags.
 */
export const openedLinks = (account: string, activities: Activity[]) =>
  recent(account).filter(link => listed(activities, link) - link.listed < Number(link.amount) / 2)

/** Records a link in place of an earlier one to the same address, because nothing tells which of several a deposit belongs to. */
export function noteLink(account: string, payment: Payment, activities: Activity[]) {
  const others = recent(account).filter(link => !sameAddress(link, payment))
  save(account, [...others, { ...payment, at: Date.now(), listed: listed(activities, payment) }])
}

/** Forgets one link, or all links of a loan. */
export const forgetLink = (account: string, link?: Payment) =>
  save(account, link ? recent(account).filter(other => !sameAddress(other, link)) : [])
