import { type Coffer, read } from 'coffer-sdk'
import { confirmedRead } from 'coffer-sdk/confirm.ts'
import { mentionsReceipt } from 'coffer-sdk/unsigned/find.ts'
import { parseReceipt } from 'coffer-sdk/unsigned/receipt.ts'
import { bare, cleaned, short } from './format.ts'
import type { Schemas } from './types.ts'
import { receiptPage, rememberedLoans, verifiedPage } from './unsigned.ts'

/** The page that shows the first result for a query, if there is one. */
export async function search(c: Coffer, q: string): Promise<string | undefined> {
  if (mentionsReceipt(q)) return receiptPage(parseReceipt(c, q))
  const page = await confirmedPage(c, q)
  const own = !page?.startsWith('#/account/') && rememberedPage(c, q)
  if (own) return own
  const id = page?.match(/^#\/account\/([0-9a-f]{32})$/)?.[1]
  // If this reading fails, the account's page still links to the loan.
  const account = id && (await read(c, '/v1/accounts/{id}', { id }).catch(() => undefined))
  return (account && verifiedPage(c, account)) || page
}

/** Nodes do not index the addresses of an unsigned loan, but this browser knows those of its own. The Account page lists them all. */
function rememberedPage(c: Coffer, q: string): string | undefined {
  const wanted = cleaned(q).toLowerCase().replace('...', '…')
  const found = rememberedLoans(c).filter(({ account, terms }) =>
    [account, short(account), bare(terms.to), bare(terms.refundTo)].some(name => name.toLowerCase() === wanted),
  )
  return found.length > 1 ? '#/account' : found[0] && receiptPage(found[0])
}

async function confirmedPage(c: Coffer, q: string): Promise<string | undefined> {
  const page = firstPage(await read(c, '/v1/search', { q }))
  // An account's page leads to its deposit addresses, so one node must not be able to choose the account.
  if (!page?.startsWith('#/account/') || c.nodes.length === 1) return page
  const path = `/v1/search?${new URLSearchParams({ q })}`
  const account = /^#\/account\/([0-9a-f]{32})$/.exec(page)?.[1]
  return (await confirmedRead(c, 'this search result', get => get<Schemas['Finds']>(path).then(firstPage), { account })).value
}

function firstPage({ finds }: Pick<Schemas['Finds'], 'finds'>): string | undefined {
  const [first] = finds
  if (first?.kind === 'outflow') return `#/payout/${first.id}`
  // An exchange pays many customers in one transaction, so the first result may be a stranger's.
  if (first?.kind === 'inflow' && new Set(finds.flatMap(find => find.account || [])).size > 1)
    throw new Error('this transaction paid into several accounts: search for the deposit address that you sent to')
  // A wallet's dashboard shows its account and all of its loans.
  const account = first?.kind === 'account' || first?.kind === 'wallet' ? first.id : (first?.wallet ?? first?.account)
  if (account) return `#/account/${account}`
  return first?.kind === 'member' ? '#/status' : undefined
}
