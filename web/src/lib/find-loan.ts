import { type Coffer, CofferError } from 'coffer-sdk'
import { confirmedRead } from 'coffer-sdk/confirm.ts'
import { unsignedLoan } from 'coffer-sdk/unsigned/loan.ts'
import type { Receipt } from 'coffer-sdk/unsigned/receipt.ts'

/** A browser can hold many receipts of removed loans, and all nodes are asked about each only this often. */
const absenceMillis = 300_000
/** When f + 1 nodes last reported that an account does not exist. */
const absent = new Map<string, number>()

async function othersHave(c: Coffer, id: string): Promise<boolean> {
  if (c.nodes.length === 1 || Math.abs(Date.now() - (absent.get(id) ?? 0)) < absenceMillis) return false
  const unknown = (error: unknown) => (error instanceof CofferError && error.code === 'UNKNOWN_ACCOUNT' ? false : Promise.reject(error))
  const answer = await confirmedRead(c, 'this loan', get => get(`/v1/accounts/${id}`).then(() => true, unknown)).catch(() => undefined)
  if (answer?.value === false) absent.set(id, Date.now())
  return answer?.value === true
}

/** Reads the loan of a receipt, or undefined if the ledger does not have it. The page leaves a node that denies a loan which others confirm. */
export async function findLoan(c: Coffer, receipt: Receipt) {
  for (let tried = 1; ; tried++) {
    const asked = c.link.at
    const loan = await unsignedLoan(c, receipt)
    if (loan || tried === c.nodes.length || !(await othersHave(c, receipt.account))) return loan
    c.link.at = (asked + 1) % c.nodes.length
  }
}
