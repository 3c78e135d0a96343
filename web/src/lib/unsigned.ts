/** Connects unsigned loans to the app's pages. */
import type { Coffer } from 'coffer-sdk'
import { type Receipt, receiptLink, verifyReceipt } from 'coffer-sdk/unsigned/receipt.ts'
import { ticker } from './format.ts'
import { stored, storedKeys } from './storage.ts'
import type { Schemas } from './types.ts'
import { onNetwork } from './words.ts'

/** An unsigned loan's page has the receipt in its URL, so that a bookmark outlives the pruning of the loan. */
export const receiptPage = (receipt: Pick<Receipt, 'text'>) => receiptLink('', receipt).slice(1)

/** The page of an account that is an unsigned loan. It is undefined unless the node's receipt matches the account's ID. */
export function verifiedPage(c: Coffer, { id, loan }: Schemas['Account']): string | undefined {
  try {
    return loan?.receipt ? receiptPage(verifyReceipt(c, loan.receipt, id)) : undefined
  } catch {
    return undefined
  }
}

/** An asset with its network, such as "USDT on Ethereum". */
export function assetName(c: Coffer, id: string): string {
  const asset = c.assets[id]
  return asset ? ticker(asset) + onNetwork(asset) : id
}

/** Each loan has its own entry in the browser's storage, so that two tabs cannot overwrite each other's loans. */
export const receiptPrefix = 'coffer.receipt.'

/** The stored receipts, newest first. Damaged ones and those of other clusters are skipped, but stay in the storage. */
export function rememberedLoans(c: Coffer): Receipt[] {
  const receipts: Receipt[] = []
  for (const key of storedKeys().filter(name => name.startsWith(receiptPrefix))) {
    try {
      receipts.push(verifyReceipt(c, stored<string>(key) ?? '', key.slice(receiptPrefix.length)))
    } catch {
      // The other receipts are still listed.
    }
  }
  return receipts.sort((a, b) => Number(b.terms.expires) - Number(a.terms.expires))
}
