/** Checks what one node reported, where it decides who receives coins and cannot be derived. */
import { account, type Coffer, CofferError } from 'coffer-sdk'
import { alone } from './alone.ts'

/** The first result that `reading` gives on two nodes. A page that knows only one node has to trust it. */
export async function agreed<T>(c: Coffer, what: string, reading: (c: Coffer) => Promise<T | undefined>): Promise<T> {
  const seen = new Set<string>()
  const answers = c.nodes.map(async url => {
    const value = await reading(alone(c, url))
    const text = JSON.stringify(value)
    if (value !== undefined && (seen.has(text) || c.nodes.length === 1)) return value
    seen.add(text)
    throw new Error('not confirmed')
  })
  return Promise.any(answers).catch(() => {
    throw new CofferError('NODES_DISAGREE', `no second node confirmed ${what}: try again in a moment`)
  })
}

/** Where a simple loan pays, in CAIP-10 form. The signed terms fix these addresses. */
export interface LoanAddresses {
  to: string
  refundTo: string
  overpaymentTo: string | undefined
}

export const loanAddresses = (c: Coffer, id: string): Promise<LoanAddresses> =>
  agreed(c, 'the addresses of this loan', async node => {
    const { loan } = await account(node, id)
    return loan && { to: loan.to, refundTo: loan.refundTo, overpaymentTo: loan.autoReturn?.overpayment?.to }
  })
