/**
 * Browser notifications about the accounts that the user chose. They work on every page of the app, for as long as one is open.
 * The accounts are polled, because a hidden tab gives up its event stream. What was reported is stored, so that neither a reload nor a
 * second tab repeats it.
 */
import { account, activities, type Coffer, CofferError, pools } from 'coffer-sdk'
import { net } from './cluster.svelte.ts'
import { short } from './format.ts'
import { healthOf } from './health.ts'
import { cutKeys, cutWarning } from './threshold-cut.ts'
import { escrowNews, type Observed, type Told, warnings } from './warnings.ts'

const storageKey = 'coffer.warnings'
/** Browsers slow the timers of hidden tabs to about one a minute. */
const pollMillis = 30_000
/** After this many failed polls in a row, the user is told that nothing watches the account. */
const patience = 4

function stored(): Record<string, Told> {
  try {
    return { ...JSON.parse(localStorage.getItem(storageKey) ?? '{}') }
  } catch {
    return {}
  }
}

export const notifications = $state({ accounts: Object.keys(stored()) })

function store(id: string, told: Told | undefined) {
  localStorage.setItem(storageKey, JSON.stringify({ ...stored(), [id]: told }))
  notifications.accounts = Object.keys(stored())
}

export const permitted = () => 'Notification' in window && Notification.permission === 'granted'

function show(id: string, body: string) {
  const notification = new Notification(`Coffer account ${short(id)}`, { body })
  notification.onclick = () => {
    window.focus()
    location.hash = `#/account/${id}`
  }
}

async function observe(c: Coffer, id: string): Promise<Observed | undefined> {
  const [a, list, all] = await Promise.all([account(c, id), activities(c, id), pools(c)])
  if (a.health.unknown) return undefined
  const loss = list.activities.find(x => x.kind === 'liquidated' || x.kind === 'repay-with-collateral')
  return {
    factor: healthOf(a.health, all),
    loss: loss?.id ?? '',
    liquidated: loss?.kind === 'liquidated',
    suspended: a.health.positions.some(p => p.suspense) && a.escrow?.ending !== 'repaid', // A full repayment always leaves some excess.
    escrow: a.escrow && escrowNews(a.escrow),
    cut: a.health.afterCuts && { ...cutKeys(a.health.afterCuts), text: cutWarning(a.health.afterCuts, all) },
  }
}

const failures = new Map<string, number>()

/** Sends the notifications that are due for an account, if they are switched on. */
export async function check(id: string) {
  if (!net.client || !permitted() || !stored()[id]) return
  let now: Observed | undefined
  try {
    now = await observe(net.client, id)
  } catch (error) {
    if (error instanceof CofferError && error.code === 'UNKNOWN_ACCOUNT') return switchOff(id)
  }
  const before = stored()[id]
  if (!before) return
  failures.set(id, now ? 0 : (failures.get(id) ?? 0) + 1)
  if (failures.get(id) === patience) show(id, 'Your health factor cannot be checked, because the nodes or their prices are unavailable.')
  if (!now) return
  const { told, messages } = warnings(before, now)
  store(id, told)
  for (const message of messages) show(id, message)
}

/** Switches notifications on. It throws an error that says why if the browser will not show them. */
export async function switchOn(c: Coffer, id: string) {
  const unsupported = 'This browser cannot show notifications from a page.'
  if (!('Notification' in window)) throw new Error(unsupported)
  if ((await Notification.requestPermission()) !== 'granted')
    throw new Error('The browser blocks notifications from this site. Allow them in its site settings, and try again.')
  const loss = (await observe(c, id))?.loss ?? ''
  try {
    show(id, 'Warnings are on. They arrive only while Coffer is open in this browser.')
  } catch {
    throw new Error(unsupported)
  }
  store(id, { level: 0, loss, suspended: false })
  await check(id)
}

export const switchOff = (id: string) => store(id, undefined)

setInterval(async () => {
  for (const id of Object.keys(stored())) await check(id)
}, pollMillis)
