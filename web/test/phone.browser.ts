/** A new user with a phone: each state of a loan has one main action on the first screen, and it leads to the next state. */
import assert from 'node:assert/strict'
import { before } from 'node:test'
import { type Coffer, pools } from 'coffer-sdk'
import { openUnsignedLoan, parseReceipt, prepareUnsignedLoan, receiptLink } from 'coffer-sdk/unsigned'
import type { Page } from 'playwright-core'
import { short } from '../src/lib/format.ts'
import type { Schemas } from '../src/lib/types.ts'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  mainActions,
  origin,
  phoneScreen,
  picture,
  rewrite,
  test,
  visit,
  withoutWallet,
} from './browser.ts'
import { provideLiquidity } from './liquidity.ts'
import { ethereumKey, wallets } from './wallets.ts'

const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const terms = { collateral: '0.02', collateralPool: 'btc', amount: '300', pool: 'usdt.eth', to: ethereumKey().address, refundTo }
const poolsUrl = /\/v1\/pools(\?|$)/
type Pools = { pools: Schemas['Pool'][] }

let c: Coffer
before(async () => {
  c = await cluster()
  await provideLiquidity(c, 'usdt.eth', 50_000)
})

async function onPhone(path = '', prepare = withoutWallet) {
  const visited = await visit(path, { viewport: phoneScreen, userAgent: 'Mozilla/5.0 (Linux; Android 14) Mobile' }, prepare)
  visited.page.setDefaultTimeout(60_000)
  return visited
}

async function unfundedLoan(changes = {}) {
  const receipt = await prepareUnsignedLoan(c, { ...terms, ...changes })
  await openUnsignedLoan(c, receipt)
  return { id: receipt.account, path: receiptLink('', receipt).slice(1) }
}

const mainText = (page: Page) => page.locator('main').innerText()
const paymentLink = (page: Page) => page.getByRole('link', { name: /^Pay .*with your wallet$/ })

/** Taps the payment link, and pays what it asks for as a Bitcoin wallet would. */
async function payLink(page: Page) {
  const link = paymentLink(page)
  const [, address, amount] = /^bitcoin:(\w+)\?amount=([\d.]+)$/.exec((await link.getAttribute('href')) ?? '') ?? []
  assert.equal(address, await page.locator('[data-address]').getAttribute('data-address'))
  assert.deepEqual(await mainActions(page), [`Pay ${amount} BTC with your wallet`])
  await link.evaluate(e => e.addEventListener('click', event => event.preventDefault())) // This browser has no wallet to open.
  await link.click()
  await page.getByText('If you paid that, do not pay it again.').waitFor()
  await command('faucet', { asset: 'BTC', address, amount })
}

/** Enters a loan of USDT against bitcoin by following the main button, and opens it. */
async function openLoan(page: Page, amount: string, to: string) {
  await page.getByLabel('Collateral', { exact: true }).fill(terms.collateral)
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill(amount)
  for (const [symbol, address] of Object.entries({ USDT: to, BTC: refundTo })) {
    await assertMainAction(page, new RegExp(`^Enter your ${symbol} address$`))
    await button(page, `Enter your ${symbol} address`).click()
    await page.keyboard.insertText(address)
  }
  await button(page, 'Continue without a wallet').click()
}

const restored = (page: Page) => page.locator('.health', { hasText: /^1\.5\d Good$/ }).waitFor({ timeout: 120_000 })

test('a borrower pays by a link, finds the loan again, rescues it with collateral and repays it', async () => {
  const { page, done } = await onPhone()
  const to = ethereumKey().address
  await page.getByText(/^Coffer lends .* It pays out a loan about 1 hour after you send the BTC\.$/s).waitFor()
  await openLoan(page, '740', to) // Its health factor is 1.08.
  await page.getByLabel('I accept the risk of liquidation').check()
  await button(page, 'Open loan').click()
  await assertMainAction(page, /^Pay 0\.02 BTC with your wallet$/)
  assert.match(await mainText(page), /This browser keeps the loan.*also save the receipt.*Pay 0\.02.*Send to this address/s)
  await picture(page, 'phone-deposit')
  await payLink(page)
  await heading(page, /^You owe/)

  const [url, { account }] = [page.url(), parseReceipt(c, page.url())]
  await page.evaluate(() => sessionStorage.clear()) // As in a new tab.
  await page.goto(`${origin}/#/account`)
  await page.reload()
  await assertMainAction(page, /^Add collateral or repay/)
  assert.match(await mainText(page), /Simple loan\s+Paid out/)
  for (const query of [to, short(account)]) {
    await page.goto(`${origin}/#/market`)
    await button(page, 'Search').click()
    await page.getByRole('searchbox').fill(query)
    await page.keyboard.press('Enter')
    await page.waitForURL(url)
  }

  await assertMainAction(page, /^Add 0\.00\d{3} BTC Counts in about 1 hour$/)
  assert.match(await mainText(page), /1\.08 Danger.*Repay\s21\d\sUSDT\s+Counts in about 20 minutes/s)
  await picture(page, 'phone-danger')
  await button(page, /^Add 0/).click()
  await payLink(page)
  await restored(page)

  await button(page, 'Repay').click()
  const [amount] = (await page.locator('.slip .big').innerText()).split(/\s/)
  await command('faucet', { asset: 'USDT', address: await page.locator('[data-address]').getAttribute('data-address'), amount })
  await heading(page, /^Repaid\. Your BTC has been returned/)
  await assertMainAction(page, /^Take a new loan$/)
  await page.getByText('Print, copy or forget').click()
  await button(page, 'Forget this loan').click()
  await page.goto(`${origin}/#/account`)
  await heading(page, /^This browser has no open loans/)
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify({ ...localStorage })), new RegExp(account))
  await done()
})

test('a stranger’s link shows its addresses before any way to pay, and is not remembered by itself', async () => {
  const { path } = await unfundedLoan({ amount: '740' })
  const { page, done } = await onPhone(path)
  const checked = (then: string) => new RegExp(`Pay only if you chose these addresses.*${terms.to}.*${refundTo}.*${then}`, 'is')
  await assertMainAction(page, /^Pay 0\.02 BTC/)
  assert.match(await mainText(page), checked('Pay 0\\.02'))
  await payLink(page)
  await assertMainAction(page, /^Add 0\./)
  assert.match(await mainText(page), checked('Add\\s0\\.'))
  assert.doesNotMatch(await page.evaluate(() => Object.keys(localStorage).join()), /receipt/)

  // A pool that is full would suspend the collateral, so only the repayment is suggested.
  await rewrite<Pools>(page, poolsUrl, ({ pools }) => Object.assign(pools.find(p => p.id === 'btc') ?? {}, { maxDeposit: '1000' }))
  await assertMainAction(page, /^Repay 21\d USDT/)
  await button(page, /^Repay\s2/).click()
  const [amount] = (await page.locator('.slip .big').innerText()).split(/\s/)
  assert.deepEqual(await mainActions(page), [`Pay ${amount} USDT with your wallet`])
  await command('faucet', { asset: 'USDT', address: await page.locator('[data-address]').getAttribute('data-address'), amount })
  await restored(page)

  await button(page, 'Remember this loan as mine').click()
  await page.goto(`${origin}/#/account`)
  await heading(page, /^You have 1 loan/)
  await done()
})

test('while the collateral confirms, the main action sets up warnings', async () => {
  const { id, path } = await unfundedLoan()
  // A testnet confirms a deposit within seconds, so the answers are held at the second confirmation.
  const seen = { id: 'inflow:1', kind: 'supply', pool: 'btc', symbol: 'BTC', decimals: 8, amount: '2000000', state: 'SEEN' }
  const confirming = { ...seen, status: 'confirming', confirmations: 2, requiredConfirmations: 6, time: new Date().toISOString() }
  const { page, done } = await onPhone(path, async page => {
    await withoutWallet(page)
    await rewrite<Schemas['Account']>(page, new RegExp(`${id}(\\?|$)`), a =>
      Object.assign(a.loan ?? {}, { missing: '0', status: 'confirming' }),
    )
    await rewrite<{ activities: object[] }>(page, new RegExp(`${id}/activities`), list => list.activities.push(confirming))
  })
  await page.getByText('This takes about 40 minutes.').waitFor()
  await assertMainAction(page, /^Copy this page’s link$/)
  await rewrite<object>(page, /start\.json/, start => Object.assign(start, { notifier: origin }))
  await page.route('**/v1/channels', route => route.fulfill({ json: { email: true, telegram: 'example_bot' } }))
  await page.reload()
  await assertMainAction(page, /^Warn me by email$/)
  await picture(page, 'phone-confirming')
  await done()
})

test('every asset can be paid from the first screen', async () => {
  for (const pool of (await pools(c)).filter(p => p.id !== 'btc' && !c.assets[p.id]?.caip2.startsWith('bip122'))) {
    const { page, done } = await onPhone('', async () => undefined)
    await page.getByLabel('Collateral asset').selectOption(pool.id)
    await page.getByLabel('Collateral', { exact: true }).fill((2000 / Number(pool.price?.low)).toFixed(2))
    await page.getByLabel('Asset to borrow').selectOption(pool.id === 'usdt.eth' ? 'btc' : 'usdt.eth')
    await page.getByRole('textbox', { name: 'Amount to borrow' }).fill(pool.id === 'usdt.eth' ? '0.005' : '300')
    await button(page, 'Review loan').click()
    await button(page, 'Sign').click()
    await page.waitForURL(/#\/loan\//)
    await page.evaluate(() => sessionStorage.clear())
    await page.reload()
    await assertMainAction(page, pool.chain === 'icp' ? /^Copy address$/ : /^Pay [\d.]+ \w+ with your wallet$/)
    await picture(page, `phone-deposit-${pool.id}`)
    await done()
  }
})

test('a browser that cannot store a receipt says so', async () => {
  const { page, done } = await onPhone()
  await openLoan(page, '300', terms.to)
  await page.evaluate(() => {
    Storage.prototype.setItem = () => {
      throw new DOMException('', 'QuotaExceededError')
    }
  })
  await button(page, 'Open loan').click()
  await button(page, 'Remember this loan as mine').click()
  await page.getByText('This browser’s storage is full or blocked.').waitFor()
  assert.doesNotMatch(await mainText(page), /This browser keeps/)
  await done()
})

test('a small pool limits the suggested loan, and more collateral is not the advice', async () => {
  const { page, done } = await onPhone('', async page => {
    await withoutWallet(page)
    await rewrite<Pools>(page, poolsUrl, ({ pools }) => Object.assign(pools.find(p => p.id === 'usdt.eth') ?? {}, { cash: '2345000000' }))
  })
  const amount = page.getByRole('textbox', { name: 'Amount to borrow' })
  assert.equal(await amount.inputValue(), '2300')
  await amount.fill('5000')
  await page.getByText(/The pool can lend only 2,345\sUSDT now/).waitFor()
  assert.doesNotMatch(await mainText(page), /add collateral/)
  await done()
})

test('a lender sees earnings, is told that supply secures no simple loan, and can borrow against it', async () => {
  const { page, done } = await onPhone('#/earn', wallets.find(([name]) => name === 'MetaMask')?.[1])
  await page.locator('header .seek', { hasText: '0x' }).click()
  for (const name of ['MetaMask', 'Supply USDT on Ethereum', 'Open an account', 'Sign', 'Send test coins']) await button(page, name).click()
  await heading(page, /USDT is earning/)
  await button(page, 'Close').click()
  await page.getByText(/^Earned so far:\s+0\.0*[1-9]\d*\sUSDT$/).waitFor()
  assert.match(await mainText(page), /\$9,99\d\.\d\d.*About [\d.]+\sUSDT a month/s)
  await assertAccessible(page)
  await picture(page, 'phone-earn')

  await page.getByRole('link', { name: 'Borrow', exact: true }).click()
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill('300')
  await page.getByLabel('Collateral return address').fill(refundTo)
  for (const name of ['Review loan', 'Sign']) await button(page, name).click()
  await page.waitForURL(/#\/loan\//)
  await page.getByRole('link', { name: 'Borrow', exact: true }).click()
  await page.getByRole('radio', { name: 'Use my supply' }).click()
  await page.getByText('all of it can be liquidated').waitFor()
  await page.getByLabel('Asset to borrow').selectOption('btc')
  await page.getByLabel('Amount to borrow').fill('0.002')
  await page.getByLabel('Your address on Bitcoin').fill(refundTo)
  await assertAccessible(page)
  await button(page, 'Review loan').click()
  // Whether the fee needs consent depends on the testnet's fee rate.
  const consent = page.getByLabel(/I accept a network fee/)
  await consent
    .or(page.getByRole('button', { name: 'Sign', exact: true, disabled: false }))
    .first()
    .waitFor()
  if (await consent.isVisible()) await consent.check()
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\//)
  await page.getByRole('link', { name: 'Account', exact: true }).click()
  await heading(page, /^You have 1 loan, and separately \$9,99\d\.\d\d supplied, which secures \$100\.\d\d of debt\.$/)
  await page.getByText('Your supply does not secure them.').waitFor()
  await assertMainAction(page, /^Repay$/)
  await picture(page, 'phone-account')
  await done()
})
