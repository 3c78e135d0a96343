/** Loans without a wallet, on a real testnet. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { before } from 'node:test'
import { type Coffer, read } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { makeReceipt, openUnsignedLoan, parseReceipt, prepareUnsignedLoan, receiptLink } from 'coffer-sdk/unsigned'
import type { Page } from 'playwright-core'
import type { Schemas } from '../src/lib/types.ts'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  moreAction,
  origin,
  picture,
  test,
  visit,
  withoutWallet,
} from './browser.ts'
import { provideLiquidity } from './liquidity.ts'
import { Provider } from './provider.ts'
import { ethereumKey } from './wallets.ts'

const to = ethereumKey().address
const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const asked = { collateral: '0.1', collateralPool: 'btc', amount: '1000', pool: 'usdt.eth', to, refundTo, overpaymentTo: to }

let c: Coffer
before(async () => {
  c = await cluster()
  await provideLiquidity(c, asked.pool, 50_000)
})

/** Opens a URL in a new browser profile, which lacks the testnet's token and so its wallet. */
async function visitFresh(url: string, setUp?: (page: Page) => Promise<unknown>) {
  const visited = await visit('', {}, async page => {
    await withoutWallet(page)
    await setUp?.(page)
  })
  visited.page.setDefaultTimeout(60_000)
  await visited.page.goto(url)
  await visited.page.reload()
  return visited
}

const slip = (page: Page) => page.locator('[data-address]')
const mainText = (page: Page) => page.locator('main').innerText()

async function sendWhatIsShown(page: Page, asset: string) {
  const amount = (await page.locator('.slip .big').innerText()).split(/\s/)[0]
  const address = await slip(page).getAttribute('data-address')
  return { address, txid: JSON.parse(await command('faucet', { asset, address, amount })).txid as string }
}

async function assertAddressesComeFirst(page: Page) {
  await slip(page).waitFor()
  assert.match(await mainText(page), new RegExp(`${to}.*${refundTo}.*Send to this address`, 'is'))
}

/** Changes what every node reports for a path. */
const rewrite = <T>(page: Page, path: string, change: (answer: T) => unknown) =>
  page.route(new RegExp(`${path}(\\?|$)`), async route => {
    const response = await route.fetch()
    const json = await response.json()
    if (response.ok()) change(json)
    await route.fulfill({ response, json })
  })
type LoanAccount = Schemas['Account'] & { loan: Schemas['Loan'] }

test('a borrower without a wallet opens a loan, finds it again, repays it and gets the collateral back', async () => {
  const first = await visitFresh(`${origin}/#/`)
  let { page } = first
  await page.getByLabel('Collateral', { exact: true }).fill(asked.collateral)
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill(asked.amount)
  await page.getByLabel(/^Address that receives/).fill(to)
  await page.getByLabel('Collateral return address').fill(refundTo)
  await picture(page, 'unsigned-form', true)
  await button(page, 'Continue without a wallet').click()
  await page.getByText('You owe nothing until').waitFor()
  assert.match(await mainText(page), /exchange’s address.*cannot claim insurance.*Only the two assets/s)
  await assertAccessible(page)
  await picture(page, 'unsigned-review', true)
  await button(page, 'Open loan').click()

  await slip(page).waitFor()
  await assertAccessible(page)
  await picture(page, 'unsigned-deposit', true)
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Save receipt').click()])
  const saved = await readFile(await download.path(), 'utf8')
  assert.ok(saved.includes(`\n${page.url()}\n`))
  await page.getByText('Print, copy or forget').click()
  await button(page, 'Print').click()
  await page.emulateMedia({ media: 'print' })
  await page.locator('.sheet').waitFor()
  assert.ok((await page.locator('body').innerText()).startsWith(saved))
  await picture(page, 'unsigned-print', true)
  await page.emulateMedia({ media: 'screen' })
  const deposit = await sendWhatIsShown(page, 'BTC')
  assert.match(saved, new RegExp(`top up.*\n${deposit.address}\n`))
  await heading(page, /^You owe/)
  await first.done()

  const second = await visitFresh(`${origin}/#/`)
  page = second.page
  await page.getByRole('searchbox').fill(deposit.txid)
  await page.keyboard.press('Enter')
  await button(page, 'Repay').click()
  await assertAddressesComeFirst(page)
  await picture(page, 'unsigned-active', true)
  assert.match(saved, new RegExp(`To repay.*\n${(await sendWhatIsShown(page, 'USDT')).address}\n`))
  await heading(page, /^Repaid\. Your BTC has been returned/)
  await picture(page, 'unsigned-repaid', true)
  const { outflows } = await read(c, '/v1/accounts/{id}/outflows', { id: parseReceipt(c, saved).account })
  assert.ok(outflows.some(o => o.to === refundTo && Number(o.gross) > 0.099))
  await second.done()
})

test('the borrower of a loan that pays an invoice can name an address for an overpayment', async () => {
  await provideLiquidity(c, 'eth', 3)
  const own = ethereumKey().address
  const { page, done } = await visitFresh(`${origin}/#/`)
  await page.getByLabel('Asset to borrow').selectOption('eth')
  await page.getByLabel('Collateral', { exact: true }).fill(asked.collateral)
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill('0.1')
  await page.getByLabel(/^Address that receives/).fill(`ethereum:${to}?value=1e17`)
  await page.getByLabel('Collateral return address').fill(refundTo)
  await button(page, 'Continue without a wallet').click()
  await page.getByLabel('Your address for an overpayment').fill(own)
  await page.getByText(own).first().waitFor()
  await picture(page, 'unsigned-invoice', true)
  await button(page, 'Open loan').click()
  await slip(page).waitFor()
  assert.match(parseReceipt(c, page.url()).text, new RegExp(`\nOverpayment to: .*${own}\n`, 'i'))
  await done()
})

test('a receipt restores a loan that the ledger does not have, and late collateral is returned', async () => {
  // To the ledger, a pruned loan is an expired text without an account.
  const receipt = makeReceipt(c, { ...(await prepareUnsignedLoan(c, asked)).terms, expires: new Date(Date.now() - 60_000) })
  const { page, done } = await visitFresh(receiptLink(origin, receipt))
  await heading(page, /not in the ledger/)
  await page.getByText(refundTo).waitFor()
  await assertMainAction(page, /^Restore loan$/)
  await picture(page, 'unsigned-pruned', true)
  await button(page, 'Restore loan').click()
  await heading(page, /^This loan has expired\. No BTC is waiting/)
  assert.equal(await slip(page).count(), 0)
  const { address } = await depositAddress(c, { account: receipt.account, asset: 'btc', purpose: 'supply' })
  await command('faucet', { asset: 'BTC', address, amount: asked.collateral })
  await heading(page, /^This loan has expired\. Your BTC has been returned/)
  await picture(page, 'unsigned-restored', true)
  await done()
})

test('a receipt that was forwarded by email opens from the search field', async () => {
  const receipt = await prepareUnsignedLoan(c, asked)
  await openUnsignedLoan(c, receipt)
  const { page, done } = await visitFresh(`${origin}/#/`)
  for (const form of [receiptLink(origin, receipt).replace('#', '%23'), receipt.text]) {
    await page.goto(`${origin}/#/`)
    await page.getByRole('searchbox').focus()
    await page.keyboard.insertText(form.replace(/.{40}/g, '$&=\n').replace(/^/gm, '> '))
    await page.keyboard.press('Enter')
    await slip(page).waitFor()
    assert.equal(parseReceipt(c, page.url()).account, receipt.account)
    await page.getByRole('searchbox').clear()
  }
  await done()
})

test('neither a node nor an edited link can change the terms that are shown', async () => {
  const receipt = await prepareUnsignedLoan(c, asked)
  const other = await prepareUnsignedLoan(c, { ...asked, to: ethereumKey().address })
  await openUnsignedLoan(c, receipt)
  const { page, done } = await visitFresh(receiptLink(origin, receipt), page =>
    rewrite<LoanAccount>(page, receipt.account, a => Object.assign(a.loan, { to: other.terms.to, amount: '7', receipt: other.text })),
  )
  await heading(page, /to borrow 1,000/)
  await assertAddressesComeFirst(page)
  await page.goto(`${origin}/#/loan/${receipt.account}`)
  await page.getByText('once a node reports terms that match its ID').waitFor()
  await page.goto(receiptLink(origin, { text: receipt.text.replace(receipt.terms.to, other.terms.to) }))
  await page.getByText('it was changed or damaged').waitFor()
  assert.equal(await slip(page).count(), 0)
  await done()
})

test('the page explains a refunded payout and a refunded return', async () => {
  const receipt = await prepareUnsignedLoan(c, asked)
  await openUnsignedLoan(c, receipt)
  const outflow = 1_000_000
  let owed = '10000'
  const { page, done } = await visitFresh(receiptLink(origin, receipt), async page => {
    await rewrite<{ activities: object[] }>(page, `${receipt.account}/activities`, list =>
      list.activities.push({ id: `outflow:${outflow}`, kind: 'borrow', state: 'REFUNDED', status: 'failed' }),
    )
    await rewrite<LoanAccount>(page, receipt.account, ({ loan, health }) => {
      Object.assign(loan, { phase: 'GRANTED', outflow })
      if (owed === '0') Object.assign(loan.autoReturn?.collateral ?? {}, { state: 'WAITING', retryAt: new Date(Date.now() + 86_400_000) })
      for (const p of health.positions)
        Object.assign(p, p.pool === 'btc' && { supplied: '10000000', collateral: '10000000' }, p.pool === asked.pool && { owed })
    })
  })
  await heading(page, /^The loan could not be paid out\. Repay the remaining 0\.01/)
  await assertMainAction(page, /^Repay$/)
  owed = '0'
  await heading(page, /^The loan could not be paid out\. The return of your BTC failed and will be tried again/)
  assert.match(await mainText(page), /No signature needed.*Next attempt: /s)
  assert.doesNotMatch(await mainText(page), /needs (a|your) signature/i)
  await assertMainAction(page, /^Take a new loan$/)
  await picture(page, 'unsigned-retry', true)
  await done()
})

test('a return address does not list the loan as its own, but can act on its page', async () => {
  const { name, inject, key } = new Provider('Key Wallet')
  const receipt = await prepareUnsignedLoan(c, { ...asked, collateral: '3', collateralPool: 'eth', refundTo: key.address })
  await openUnsignedLoan(c, receipt)
  const { page, done } = await visitFresh(`${origin}/#/loan/${receipt.account}`, inject)
  await sendWhatIsShown(page, 'ETH')
  await heading(page, /^You owe/)
  await button(page, 'Connect wallet').click()
  await button(page, name).click()
  await moreAction(page, 'Withdraw collateral')
  await page.getByLabel('Amount to withdraw').fill('0.5')
  await button(page, 'Review withdrawal').click()
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\/\d+$/)

  await page.goto(`${origin}/#/account`)
  await heading(page, /^You have no loans or supply/)
  await page.goto(`${origin}/#/account/${receipt.account}`)
  await heading(page, /^This account has/)
  assert.doesNotMatch(await mainText(page), /Supply more|More actions/)
  await done()
})
