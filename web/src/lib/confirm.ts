/** Checks what one node reported, where it decides who receives coins and cannot be derived. */
import type { Coffer } from 'coffer-sdk'
import { inCoins } from 'coffer-sdk/coins.ts'
import { confirmedRead } from 'coffer-sdk/confirm.ts'
import type { Schemas } from './types.ts'

/** The parts of a simple loan that its signature fixes. Addresses are in CAIP-10 form. */
export function termsOf({
  collateralPool,
  collateral,
  pool,
  amount,
  to,
  refundTo,
  autoReturn,
  receipt,
}: NonNullable<Schemas['Account']['loan']>) {
  return { collateralPool, collateral, pool, amount, to, refundTo, overpaymentTo: autoReturn?.overpayment?.to, ...(receipt && { receipt }) }
}
export type LoanTerms = ReturnType<typeof termsOf>

/** The terms that f + 1 nodes report. A page that knows only one node has to trust it. */
export async function agreedTerms(c: Coffer, id: string): Promise<LoanTerms> {
  const read = async (get: (path: string) => Promise<Schemas['Account']>) => {
    const { loan } = inCoins(c.assets, await get(`/v1/accounts/${encodeURIComponent(id)}`))
    return loan && termsOf(loan)
  }
  return (await confirmedRead(c, 'the terms of this loan', read, { account: id })).value
}

/** Whether a node's account has these terms. */
export const hasTerms = ({ loan }: Schemas['Account'], terms: LoanTerms) =>
  loan !== undefined && JSON.stringify(termsOf(loan)) === JSON.stringify(terms)
