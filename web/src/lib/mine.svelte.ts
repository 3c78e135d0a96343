/** The connected wallet's account, which may not be open yet, and all pools. */
import { account, accountOf, accountsOf, activities, type Coffer, CofferError, pools, read } from 'coffer-sdk'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import type { Live } from './cluster.svelte.ts'
import { findLoan } from './find-loan.ts'
import type { Holding } from './portfolio.ts'
import type { Schemas } from './types.ts'
import { rememberedLoans } from './unsigned.ts'

export interface Mine {
  c: Coffer
  id: string
  /** It is undefined until the account is opened. */
  account: Schemas['Account'] | undefined
  activities: Schemas['Activity'][]
  pools: Awaited<ReturnType<typeof pools>>
}

/** Shares a wallet's lookup between pages and refreshes. It is repeated after `maxAgeMillis`, and after each request of this page. */
function cached<T>(maxAgeMillis: number, lookUp: (c: Coffer, signer: string) => Promise<T>) {
  let last: { key: string; at: number; result: Promise<T> } | undefined
  return (c: Coffer, signer: string): Promise<T> => {
    const key = `${signer} ${c.link.seen}`
    if (last?.key === key && Math.abs(Date.now() - last.at) < maxAgeMillis) return last.result
    const entry = { key, at: Date.now(), result: lookUp(c, signer) }
    last = entry
    entry.result.catch(() => {
      if (last === entry) last = undefined
    })
    return entry.result
  }
}

const walletAccounts = cached(10_000, accountsOf)

/** The account that the wallet opened, if it exists. It has no controller if it received coins after the ledger had pruned it. */
const openedAccount = cached(60_000, async (c, signer) => {
  const id = accountOf(c, signer)
  const { finds } = await read(c, '/v1/search', { q: id })
  return finds.some(f => f.kind === 'account' && f.id === id) ? [id] : []
})

/** The account for which a wallet signs, which may be one that it is linked to. It is '' if there is none. */
export async function idOf(c: Coffer, signer: string | undefined): Promise<string> {
  return (signer && (await walletAccounts(c, signer)).accounts[0]) || ''
}

const isUnknown = (error: unknown) => error instanceof CofferError && error.code === 'UNKNOWN_ACCOUNT'

/** Undefined if the ledger has no such account. The terms of an unsigned loan are taken from its receipt, if that is given. */
async function readHolding(c: Coffer, named: string | Receipt, withActivities = true): Promise<Holding | undefined> {
  const [id, receipt] = typeof named === 'string' ? [named] : [named.account, named]
  try {
    // A receipt's loan is looked up first, because that may change the node.
    const found = receipt && (await findLoan(c, receipt))
    if (receipt && !found) return undefined
    // A node that denies the activities of a loan that was found must not hide the loan.
    const listed = () => activities(c, id).catch(error => (found && isUnknown(error) ? undefined : Promise.reject(error)))
    const [a, list] = await Promise.all([found ?? account(c, id), withActivities ? listed() : undefined])
    return { account: a, activities: [...(list?.local ?? []), ...(list?.activities ?? [])] }
  } catch (error) {
    if (isUnknown(error)) return undefined
    throw error
  }
}

export async function readAccount(c: Coffer, named: string | Promise<string>): Promise<Mine> {
  const readNamed = async () => {
    const id = await named
    return { id, held: id ? await readHolding(c, id) : undefined }
  }
  const [all, { id, held }] = await Promise.all([pools(c), readNamed()])
  return { c, id, account: held?.account, activities: held?.activities ?? [], pools: all }
}

/** A browser opens six connections to a node, and calls that queue for one would time out. */
const accountsAtOnce = 4

async function readHoldings(c: Coffer, ids: (string | Receipt)[], withActivities: boolean): Promise<Holding[]> {
  const all: (Holding | undefined)[] = []
  for (let i = 0; i < ids.length; i += accountsAtOnce)
    all.push(...(await Promise.all(ids.slice(i, i + accountsAtOnce).map(id => readHolding(c, id, withActivities)))))
  return all.filter(held => held !== undefined)
}

export async function loanIds(c: Coffer, signer: string): Promise<string[]> {
  const { loans, escrows = [] } = await walletAccounts(c, signer)
  return [...loans, ...escrows]
}

/** The loans of a wallet, if there is one, and those that this browser remembers, without their activities. */
export async function readLoans(c: Coffer, signer: string | undefined) {
  return readHoldings(c, [...(signer ? await loanIds(c, signer) : []), ...rememberedLoans(c)], false)
}

export const isWallet = (subject: string) => subject.includes(':')

/**
 * Reads everything that belongs to a subject, which is a wallet in CAIP-10 form, a single account ID or empty, and the loans of some
 * receipts. `pruned` has the receipts whose loans are not in the ledger.
 */
export async function readPortfolio(c: Coffer, subject: string, receipts: Receipt[]) {
  const ids = async () => {
    if (!isWallet(subject)) return subject ? [subject] : []
    const [{ accounts }, own, loans] = await Promise.all([walletAccounts(c, subject), openedAccount(c, subject), loanIds(c, subject)])
    return [...new Set([...accounts, ...own, ...loans])].filter(id => !receipts.some(r => r.account === id))
  }
  const [all, holdings] = await Promise.all([pools(c), ids().then(found => readHoldings(c, [...found, ...receipts], true))])
  return { c, pools: all, holdings, pruned: receipts.filter(r => !holdings.some(h => h.account.id === r.account)) }
}

export type LiveAccount = Live<Mine>
