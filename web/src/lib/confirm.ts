/** Checks what one node reported, where it decides who receives coins and cannot be derived. */
import { account, type Coffer, CofferError } from 'coffer-sdk'
import { alone } from './alone.ts'
import type { Schemas } from './types.ts'

/** The first result that `reading` gives on two nodes. A page that knows only one node has to trust it. */
export async function agreed<T>(c: Coffer, what: string, reading: (c: Coffer) => Promise<T | undefined>): Promise<T> {
  const seen = new Set<string>()
  const answers = c.nodes.map(async url => {
    const node = alone(c, url)
    node.link.seen = 0 // A node that reported a false log index could otherwise silence the others.
    const value = await reading(node)
    const text = JSON.stringify(value)
    if (value !== undefined && (seen.has(text) || c.nodes.length === 1)) return value
    seen.add(text)
    throw new Error('not confirmed')
  })
  return Promise.any(answers).catch(() => {
    throw new CofferError('NODES_DISAGREE', `no second node confirmed ${what}: try again in a moment`)
  })
}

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

export const agreedTerms = (c: Coffer, id: string): Promise<LoanTerms> =>
  agreed(c, 'the terms of this loan', async node => {
    const { loan } = await account(node, id)
    return loan && termsOf(loan)
  })

/** Whether a node's account has these terms. */
export const hasTerms = ({ loan }: Schemas['Account'], terms: LoanTerms) =>
  loan !== undefined && JSON.stringify(termsOf(loan)) === JSON.stringify(terms)
