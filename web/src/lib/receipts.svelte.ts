/**
 * The unsigned loans that this browser remembers. Anybody can share the link of a loan that pays them, so a receipt is stored only
 * when the user opens the loan here or asks for it, and never because its page was visited.
 */
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'
import { store, stored } from './storage.ts'
import { receiptPrefix } from './unsigned.ts'

/** Counts the changes of the storage, which is not reactive itself. */
let revision = $state(0)
addEventListener('storage', () => revision++)

export function isRemembered({ account, text }: Receipt): boolean {
  void revision
  return stored(receiptPrefix + account) === text
}

/** Stores or removes a receipt. It returns false if the browser's storage is full or blocked. */
export function setRemembered({ account, text }: Receipt, on: boolean): boolean {
  try {
    store(receiptPrefix + account, on ? text : undefined)
    revision++
    return true
  } catch {
    return false
  }
}
