/** Checks what one node reported, where it decides who receives coins and cannot be derived. */
import { account, type Coffer, CofferError } from 'coffer-sdk'
import { alone } from './alone.ts'

/** Resolves as soon as `reading` gives the `expected` value on two nodes. A page that knows only one node has to trust it. */
export async function confirmReading(c: Coffer, what: string, expected: string, reading: (c: Coffer) => Promise<string | undefined>) {
  if (c.nodes.length === 1) return
  let agreeing = 0
  const answers = c.nodes.map(async url => {
    if ((await reading(alone(c, url))) !== expected || ++agreeing < 2) throw new Error('not confirmed')
  })
  await Promise.any(answers).catch(() => {
    throw new CofferError('NODES_DISAGREE', `no second node confirmed ${what}: try again in a moment`)
  })
}

export const confirmReturnAddress = (c: Coffer, id: string, address: string) =>
  confirmReading(c, 'the collateral return address', address, async node => (await account(node, id)).loan?.refundTo)
