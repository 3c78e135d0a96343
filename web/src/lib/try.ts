/** Runs a whole loan on a testnet with one click, through the same calls that a user would make. */
import { type Ask, account, accountOf, type Coffer, CofferError, type Pool, pools, prepare, submit, toUnits } from 'coffer-sdk'
import { ticker } from './format.ts'
import { quote } from './quote.ts'
import { faucet } from './testnet.svelte.ts'
import type { Wallet } from './types.ts'
import { wallet } from './wallet.svelte.ts'
import { refusal } from './words.ts'

export type LoanAsk = Extract<Ask, { action: 'Open loan' }>

export interface Terms {
  ask: LoanAsk
  give: Pool
  take: Pool
}

const pause = (ms: number) => new Promise(done => setTimeout(done, ms))

/** Returns the loan's account, and reports each step to `say`. */
export async function tryLoan(c: Coffer, t: Terms, say: (step: string) => void): Promise<string> {
  const signer = wallet.current
  if (!signer?.test) throw new Error('Connect the test wallet first.')
  const lacks = (pool: Pool) => toUnits(pool.cash, pool.decimals) < toUnits(t.ask.amount, pool.decimals) * 2n
  if (lacks(t.take)) {
    const lender = wallet.test.find(w => w.signer !== signer.signer)
    if (!lender) throw new Error('The test wallet has no second key to supply liquidity with.')
    say(`Supplying ${ticker(t.take)} from a second test account, because the pool has too little`)
    await lend(c, lender, t.take, String(BigInt(t.ask.amount.split('.')[0] ?? '0') * 3n + 1n))
    while (lacks((await pools(c)).find(p => p.id === t.take.id) ?? t.take)) await pause(500)
  }
  say('Signing the loan')
  const loan = (await quote(c, t.ask, new AbortController().signal)).prepared // A high fee in test coins needs no consent.
  if (loan.preview.code !== 'OK') throw new Error(refusal(loan.preview.code, loan.preview.accepted))
  await submit(c, loan, await signer.sign(loan.text))
  say(`Sending ${t.ask.collateral} ${ticker(t.give)}`)
  await pay(c, loan.command.account, t.give, t.ask.collateral)
  return loan.command.account
}

async function pay(c: Coffer, id: string, pool: Pool, amount: string) {
  const { depositAddress } = await import('./keys.ts')
  const { address, taproot } = await depositAddress(c, { account: id, asset: pool.id, purpose: 'supply' })
  await faucet(pool, taproot ?? address, amount)
}

async function lend(c: Coffer, lender: Wallet, pool: Pool, amount: string) {
  const id = accountOf(c, lender.signer)
  try {
    await account(c, id)
  } catch (error) {
    if (!(error instanceof CofferError) || error.code !== 'UNKNOWN_ACCOUNT') throw error
    const opening = await prepare(c, { action: 'Open account', signer: lender.signer })
    await submit(c, opening, await lender.sign(opening.text))
  }
  await pay(c, id, pool, amount)
}
