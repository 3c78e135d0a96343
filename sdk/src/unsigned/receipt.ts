/** The text of an unsigned loan, from which its account ID and its deposit addresses are derived. */
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { payee } from '../address.js'
import { CofferError } from '../codes.js'
import { type Fields, type Grammar, parse, render, textId } from '../text.js'
import { type FoundTerms, findTerms } from './find.js'

/** Amounts are decimal strings in whole coins, and addresses are in CAIP-10 form. The return is always automatic. */
export interface UnsignedTerms extends Omit<Fields['Open loan'], 'autoReturn'> {
  /** 16 random bytes in lowercase hex. */
  salt: string
  /** The last moment at which the text opens the loan. Afterwards it can only restore it. */
  expires: Date
}

/** Anybody can make a receipt with any addresses. It proves what the terms of an account are, and not whose loan it is. */
export interface Receipt {
  text: string
  account: string
  terms: UnsignedTerms
}

/** The parts of a connection that a receipt depends on. */
interface Cluster {
  grammar: Grammar
  pin: { cluster: string }
}

function invalid(why: string): never {
  throw new CofferError('MALFORMED', `the receipt is not valid: ${why}`)
}

/** Writes the text of the terms and derives their account ID. */
export function makeReceipt({ grammar, pin: { cluster } }: Cluster, terms: UnsignedTerms): Receipt {
  if (!/^[0-9a-f]{32}$/.test(terms.salt)) invalid('the salt must be 32 lowercase hex digits')
  if ([terms.collateral, terms.amount, terms.maxFee].includes('max')) invalid('its amounts must be numbers')
  // The text is that of a signed loan, except for the fields between the terms and the expiry.
  const signed = render(grammar, { ...terms, action: 'Open loan', autoReturn: true, account: '', signer: '', cluster, nonce: 0n })
  const payees = [
    [terms.to, terms.pool],
    [terms.refundTo, terms.collateralPool],
    [terms.overpaymentTo ?? terms.to, terms.pool],
  ] as const
  if (payees.some(([address, pool]) => payee(address, grammar.pools[pool]?.chain) !== address))
    invalid('an address is not in canonical form')
  const head = `${signed.slice(0, signed.indexOf('\nAccount: '))}\nSalt: ${terms.salt}`
  const tail = `\nCluster: ${cluster}${signed.slice(signed.indexOf('\nExpires: '))}`
  const account = textId(`coffer/unsigned-loan\0${head.slice(head.indexOf('\nCollateral: '))}${tail}`).slice(0, 32)
  return { text: `${head}\nAccount: ${account}${tail}`, account, terms }
}

const unsignedTail = /\nSalt: (.*)\nAccount: .*\nCluster: (.*)(?=\nExpires: .*$)/

/** Verifies a text, such as a node's `loan.receipt`, against the pinned cluster and, if it is given, the account's ID. */
export function verifyReceipt(c: Cluster, text: string, account?: string): Receipt {
  const [, salt = '', cluster] = unsignedTail.exec(text) ?? invalid('it is incomplete')
  if (cluster !== c.pin.cluster) throw new CofferError('WRONG_CLUSTER', 'the receipt belongs to another cluster')
  const receipt = rebuild(c, text, salt)
  if (receipt?.text !== text) invalid('it was changed or damaged')
  if (account !== undefined && receipt.account !== account) invalid('it belongs to another loan')
  return receipt
}

/** Returns the receipt for the terms in a text. Errors are dropped, because they would quote what a stranger wrote. */
function rebuild(c: Cluster, text: string, salt: string): Receipt | undefined {
  try {
    const command = parse(c.grammar, text.replace(unsignedTail, '\nAccount: \nSigner: \nCluster: \nNonce: 0'))
    if (command.action !== 'Open loan') return undefined
    const { action, autoReturn, account, signer, cluster, nonce, ...terms } = command
    return makeReceipt(c, { ...terms, salt })
  } catch {
    return undefined
  }
}

/** Returns the link to the loan in the app at `origin`. The link contains the whole text. */
export function receiptLink(origin: string, { text }: Pick<Receipt, 'text'>): string {
  const base64 = btoa(String.fromCharCode(...utf8ToBytes(text)))
  return `${origin.replace(/\/+$/, '')}/#/receipt/${base64.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`
}

/**
 * Reads and verifies the receipt whose link or text a document contains. The document may have been wrapped, quoted or encoded
 * by a mail program, or retyped. One intact copy is enough, but receipts of several loans are an error.
 */
export function parseReceipt(c: Cluster, saved: string): Receipt {
  let receipt: Receipt | undefined
  let damage: unknown
  for (const found of findTerms(saved)) {
    let next: Receipt
    try {
      next = verifyTerms(c, found)
    } catch (error) {
      damage ??= error
      continue
    }
    if (receipt && receipt.account !== next.account) invalid('it has the receipts of several loans, so open one at a time')
    receipt = next
  }
  if (!receipt && damage) throw damage
  return receipt ?? invalid('it contains no complete link to a loan')
}

/** Restores the ledger's spelling of terms, and verifies that their account ID commits to it. */
function verifyTerms(c: Cluster, found: FoundTerms): Receipt {
  const lower = (label: keyof FoundTerms): string => found[label].toLowerCase()
  const amount = (label: keyof FoundTerms, pool: string): string =>
    found[label].toUpperCase().replace(new RegExp(`${c.grammar.pools[pool]?.symbol}$`), '')
  // No intact receipt has a value in capitals, so an address in base58 keeps its case.
  const address = (label: keyof FoundTerms): string =>
    lower(label).startsWith('eip155:') || found[label] === found[label].toUpperCase() ? payee(lower(label)) : found[label]
  if (lower('Cluster') !== c.pin.cluster) throw new CofferError('WRONG_CLUSTER', 'the receipt belongs to another cluster')
  const [pool, collateralPool] = [lower('Pool'), lower('Collateral pool')]
  let text = ''
  try {
    text = makeReceipt(c, {
      collateral: amount('Collateral', collateralPool),
      collateralPool,
      amount: amount('Amount', pool),
      pool,
      to: address('To'),
      maxFee: amount('Max fee', pool),
      refundTo: address('Refund to'),
      ...(lower('Overpayment to') !== 'none' && { overpaymentTo: address('Overpayment to') }),
      salt: lower('Salt'),
      expires: new Date(found.Expires.toUpperCase()),
    }).text
  } catch {
    // The error is dropped, because it would quote what a stranger wrote.
  }
  if (lower('Auto-return') !== 'yes' || !text.includes(`\nAccount: ${lower('Account')}\n`)) invalid('it was changed or damaged')
  return verifyReceipt(c, text)
}
