/** Opens, finds and restores unsigned loans. */
import { bytesToHex, randomBytes } from '@noble/hashes/utils.js'
import type { components } from '../api.js'
import { ask, type Coffer, found, read } from '../client.js'
import { CofferError } from '../codes.js'
import { inCoins } from '../coins.js'
import { checkNames, completed, lifetime, payeeWarning, post } from '../requests.js'
import { makeReceipt, type Receipt, type UnsignedTerms, verifyReceipt } from './receipt.js'

type Schemas = components['schemas']
type LoanAccount = Schemas['Account'] & { loan: Schemas['Loan'] }
type Options = { signal?: AbortSignal }

/** The fields of Open loan, as `prepare` takes them. Without `overpaymentTo`, withdrawing an overpayment needs a signature. */
export type UnsignedAsk = Omit<UnsignedTerms, 'salt' | 'expires' | 'maxFee'> & { maxFee?: string; feeOnTop?: boolean }

export interface PreparedLoan extends Receipt {
  /** What opening the loan would do now. Open it only if the code is OK. */
  preview: Schemas['Preview']
  /** The SDK's own warning about a recipient. Show it before the loan is opened. */
  warning?: string
}

/** Builds the terms with a random salt, and gets a preview from a node. */
export async function prepareUnsignedLoan(c: Coffer, asked: UnsignedAsk, options: Options = {}): Promise<PreparedLoan> {
  await checkNames({ ...asked, action: 'Open loan' })
  if (asked.amount === 'max') throw new CofferError('MALFORMED', 'the amount of a loan must be a number')
  const [fields, cluster] = await Promise.all([
    completed(c, { ...asked, action: 'Open loan' }, '', options.signal),
    read(c, '/v1/cluster', {}, options.signal),
  ])
  const expires = new Date(Math.max(Date.parse(cluster.ledgerTime) + lifetime, (Date.parse(cluster.expireAfter ?? '') || 0) + 1000))
  const { text } = makeReceipt(c, { ...fields, salt: bytesToHex(randomBytes(16)), expires } as UnsignedTerms)
  const warning = payeeWarning(c, asked)
  return { ...(await previewUnsignedLoan(c, verifyReceipt(c, text), options)), ...(warning && { warning }) }
}

/** Gets a new preview of the same terms. */
export async function previewUnsignedLoan(c: Coffer, receipt: Receipt, { signal }: Options = {}): Promise<PreparedLoan> {
  const convert = (answer: unknown): unknown => inCoins(c.assets, answer)
  return { ...receipt, preview: await ask(c, '/v1/requests/preview', { body: { text: receipt.text }, signal, convert }) }
}

/** Returns the loan's account, with the receipt's terms in place of the node's. It is undefined if the loan was pruned or never opened. */
export async function unsignedLoan(c: Coffer, receipt: Receipt, { signal }: Options = {}): Promise<LoanAccount | undefined> {
  const account = await found(read(c, '/v1/accounts/{id}', { id: receipt.account }, signal))
  const { salt, expires, overpaymentTo, ...terms } = receipt.terms
  if (!account?.loan) return undefined
  const loan = { ...account.loan, ...terms, receipt: receipt.text }
  if (loan.autoReturn) {
    const { collateral, overpayment } = loan.autoReturn
    loan.autoReturn = { collateral: { ...collateral, pool: terms.collateralPool, to: terms.refundTo } }
    if (overpayment && overpaymentTo) loan.autoReturn.overpayment = { ...overpayment, pool: terms.pool, to: overpaymentTo }
  }
  return { ...account, loan }
}

async function submitTerms(c: Coffer, receipt: Receipt, allowDoubtfulPayee: boolean, options: Options): Promise<LoanAccount> {
  // The ID commits to the terms, so a loan that already exists is this one.
  await found(post(c, receipt.text, allowDoubtfulPayee ? { allowDoubtfulPayee } : {}, options), 'ACCOUNT_EXISTS')
  const account = await unsignedLoan(c, receipt, options)
  if (account) return account
  throw new CofferError('UNKNOWN_ACCOUNT', 'the node does not have the loan: send nothing, and try again in a few minutes')
}

/**
 * Opens the loan, and succeeds only if it is waiting for collateral. Repeating the call is harmless. If the preview has a
 * `payeeDoubt`, pass `allowDoubtfulPayee` only with the user's consent.
 */
export async function openUnsignedLoan(
  c: Coffer,
  receipt: Receipt,
  options: Options & { allowDoubtfulPayee?: boolean } = {},
): Promise<LoanAccount> {
  const account = await submitTerms(c, receipt, options.allowDoubtfulPayee === true, options)
  const { phase, status } = account.loan
  if (phase === 'WAITING' && status !== 'expired') return account
  if (phase === 'GRANTED') throw new CofferError('ACCOUNT_EXISTS', 'this loan has already been granted: do not send its collateral again')
  throw new CofferError('EXPIRED', 'these terms have expired: send nothing, and open a new loan')
}

/** Restores a pruned loan, so that coins which arrived late are returned. After `terms.expires`, the restored loan is never granted. */
export function restoreUnsignedLoan(c: Coffer, receipt: Receipt, options: Options = {}): Promise<LoanAccount> {
  // The addresses cannot be changed any more, so a doubt about them must not prevent the return.
  return submitTerms(c, receipt, true, options)
}

/**
 * Returns the receipts of the unsigned loans that a transaction paid into. One transaction can fund the loans of several people.
 * A node could name a loan of its own, so two of several nodes must report each one.
 */
export async function findUnsignedLoans(c: Coffer, txid: string, { signal }: Options = {}): Promise<Receipt[]> {
  const answers = await Promise.allSettled(
    c.nodes.map(node => findOnNode({ ...c, nodes: [node], link: { ...c.link, at: 0, seen: 0 } }, txid, signal)),
  )
  const lists = answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []))
  const needed = Math.min(2, c.nodes.length)
  if (lists.length < needed) throw answers.find(answer => answer.status === 'rejected')?.reason
  const all = lists.flat()
  return all.filter(receipt => all.filter(other => other.account === receipt.account)[needed - 1] === receipt)
}

/** Limits the accounts that one node's search result can make the SDK read. */
const maxFinds = 100

async function findOnNode(c: Coffer, txid: string, signal?: AbortSignal): Promise<Receipt[]> {
  const { finds } = await read(c, '/v1/search', { q: txid }, signal)
  const receipts: Receipt[] = []
  for (const id of new Set(finds.slice(0, maxFinds).flatMap(find => (find.kind === 'inflow' && find.account) || []))) {
    const text = (await found(read(c, '/v1/accounts/{id}', { id }, signal)))?.loan?.receipt
    if (text) receipts.push(verifyReceipt(c, text, id))
  }
  return receipts
}
