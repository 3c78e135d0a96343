/**
 * Loans that end badly, on a testnet of their own with the chains btc,eth,icp. The tests run in order, and need `coffer` in PATH and the
 * testnet's directory in COFFER_TESTNET.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { before } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { type Ask, account, type Coffer, pools, prepare, read, submit, toUnits } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { makeReceipt, prepareUnsignedLoan, receiptLink } from 'coffer-sdk/unsigned'
import type { Page } from 'playwright-core'
import { principalAt } from '../../sdk/test/icp-provider.ts'
import { percent } from '../src/lib/format.ts'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  origin,
  picture,
  repayWithTestCoins,
  test,
  visit,
} from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

const pool = 'usdc.icp'
const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const terms = { collateralPool: 'btc', pool, to: principalAt('borrower', 'https://wallet.example'), refundTo }
const borrower = ethereumKey()
const signer = borrower.address

let c: Coffer
/** The loans that are open when the prices fall, by what a liquidator then does to them. */
const loans = { partial: '', full: '', insolvent: '', healthy: '' }

const coffer = async (...args: string[]) => (await promisify(execFile)('coffer', args, { cwd: process.env.COFFER_TESTNET })).stdout
const asLiquidator = (...args: string[]) => coffer(...args, '--file', 'liquidator.json', '--dir', '.')

async function until(what: string, holds: () => Promise<unknown>) {
  for (let tries = 0; !(await holds()); tries++) {
    assert.ok(tries < 400, `gave up waiting until ${what}`)
    await pause(500)
  }
}

async function execute(ask: Ask) {
  const prepared = await prepare(c, ask)
  const signature = personalSign(borrower.privateKey, `0x${Buffer.from(prepared.text).toString('hex')}`)
  await submit(c, prepared, { scheme: 'eip191', signature })
  return prepared
}

const openLoan = (collateral: string, amount: string, other = {}) =>
  execute({ action: 'Open loan', signer, ...terms, ...other, collateral, amount, autoReturn: true })

async function deposit(id: string, amount: string, asset = 'btc') {
  const { address } = await depositAddress(c, { account: id, asset, purpose: 'supply' })
  await command('faucet', { asset: c.assets[asset]?.symbol, address, amount })
}

async function fundedLoan(collateral: string, amount: string) {
  const id = (await openLoan(collateral, amount)).command.account
  await deposit(id, collateral)
  return id
}

const paidOut = (id: string) =>
  until('the loan is paid', async () => (await read(c, '/v1/accounts/{id}/outflows', { id })).outflows.some(o => o.paid))
const supplied = async (id: string) => (await account(c, id)).health.positions.find(p => p.pool === 'btc')?.supplied ?? '0'

/** Runs the liquidator until a loan has no debt. */
const liquidate = (id: string) =>
  until('the loan is liquidated', async () => {
    await asLiquidator('liquidator', '--once')
    return (await account(c, id)).health.debtValue === '0'
  })

/** Proposes a halt, for which all members but one vote. */
async function halt(asset?: string) {
  const proposed = await coffer('vote', 'halt', ...(asset ? ['--pool', asset] : []), '--text', 'free text', '--dir', 'node-1', '--json')
  const { hash } = JSON.parse(proposed)
  for (let member = 2; member < c.nodes.length; member++) await coffer('vote', 'yes', hash, '--dir', `node-${member}`)
}

const text = async (page: Page, selector = 'main') => (await page.locator(selector).innerText()).replace(/\s+/g, ' ')
const section = (name: string) => `section:has(> header > h2:text-is("${name}"))`
const term = (page: Page, name: string) => text(page, `dt:text-is("${name}") + dd`)

/** Checks that the displayed rows of a table add up, and returns them in units of their last digit. */
async function table(page: Page, name: string, row: string) {
  const rows = page.locator(`${section(name)} tr`)
  await rows.getByText(row, { exact: true }).waitFor()
  const cells = (await rows.allInnerTexts()).map(line => line.split('\t'))
  const figures = cells.map(([label = '', amount = '']) => [label, Number(amount.replace('−', '-').replace(/[.,]/g, ''))] as const)
  const sum = figures.slice(0, -1).reduce((total, [, amount]) => total + amount, 0)
  assert.equal(sum, figures.at(-1)?.[1], cells.join('; '))
  return Object.fromEntries(figures)
}

const [repay, newLoan, returnStep] = [/^Repay$/, /^Take a new loan$/, /^(Track the return|Take a new loan)$/]

/** Checks a page on a desktop and a phone. A loan with debt has its health above its main action. */
async function inspect(page: Page, name: string, action?: RegExp) {
  assert.doesNotMatch(`${await page.title()} ${await text(page)}`, /repaid|free text/i)
  await picture(page, `endings-${name}`, true)
  await assertAccessible(page)
  if (action) await assertMainAction(page, action)
  if (action !== repay) return
  const [health, next] = await Promise.all([page.locator('.health b').boundingBox(), button(page, 'Repay').boundingBox()])
  assert.ok(health && next && health.y < next.y, `the health factor is at ${health?.y} px`)
}

before(async () => {
  c = await cluster()
  await asLiquidator('wallet', 'new')
  const opened = await asLiquidator('account', 'open', '--json')
  await deposit(JSON.parse(opened).id, '50000', pool)
  await until('the pool has liquidity', async () => (await pools(c)).some(p => p.id === pool && Number(p.cash) > 0))
  loans.partial = await fundedLoan('0.2', '7000')
  loans.full = await fundedLoan('0.02', '700')
  loans.healthy = await fundedLoan('0.1', '1000')
  loans.insolvent = (await openLoan('200', '400', { collateralPool: 'icp', refundTo: terms.to })).command.account
  await deposit(loans.insolvent, '201', 'icp')
  await Promise.all(Object.values(loans).map(paidOut))
  // The ledger confirms these prices after a minute, while the first tests run.
  await coffer('testnet', 'price', 'BTC', '42000', '--dir', '.')
  await coffer('testnet', 'price', 'ICP', '1.5', '--dir', '.')
  // A loan that is opened just before a large fall of the price is not granted.
  await until('the price has fallen', async () => (await pools(c)).some(p => p.id === 'btc' && Number(p.price?.high) === 42_000))
})

test('the deposit page is short, has both Bitcoin addresses, and counts to the depth of collateral', async () => {
  const { command: opened, preview } = await openLoan('0.2', '5000')
  const { page, done } = await visit(`#/loan/${opened.account}`)
  const { address, taproot } = await depositAddress(c, { account: opened.account, asset: 'btc', purpose: 'supply' })
  assert.equal(await page.locator('[data-address]').getAttribute('data-address'), taproot)
  assert.equal(await term(page, 'Borrow APY'), `${percent(preview.poolAfter?.borrowApy ?? '', 'up')} variable`)
  await inspect(page, 'deposit', /^Send test coins$/)
  // The connected wallet is not the borrower's, so the page begins with the addresses to check.
  const checked = await text(page, '.says:has-text("Pay only if")')
  const shown = (await text(page)).replace(await text(page, '[data-address]'), 'address').replace(checked, '')
  assert.ok(shown.split(' ').length < 130, shown)
  assert.match(shown, /not insured.*Send only BTC.*Lightning/i)

  await page.getByText('SegWit address').click()
  await page.getByText(address).waitFor()
  await inspect(page, 'segwit')
  // Blocks come too quickly to wait for one count, so every count that appears is recorded.
  const depths = await page.evaluateHandle(() => {
    const seen = new Set<string | undefined>()
    new MutationObserver(() => {
      for (const match of document.body.textContent.matchAll(/\d+ of (\d+) confirmations/g)) seen.add(match[1])
    }).observe(document.body, { subtree: true, childList: true, characterData: true })
    return seen
  })
  await command('faucet', { asset: 'BTC', address, amount: '0.2' })
  await heading(page, /^You owe/)
  assert.deepEqual(await depths.evaluate(seen => [...seen]), ['6'])
  await inspect(page, 'active', repay)
  assert.doesNotMatch(await text(page), /confirmations|Rounding/)
  await repayWithTestCoins(page)
  await heading(page, /^Repaid\. Your BTC/)
  await done()
})

test('a refunded payout is not called a repayment', async () => {
  // A member's pause keeps the payout in the queue, where its owner can cancel it.
  await coffer('pause', '--dir', 'node-1')
  let id = ''
  try {
    id = await fundedLoan('0.1', '1000')
    await until('the loan is granted', async () => (await account(c, id)).loan?.outflow)
    const queued = await visit(`#/loan/${id}`)
    await heading(queued.page, /is being paid out/)
    await inspect(queued.page, 'queued', /^Warn me/)
    await queued.done()
    await execute({ action: 'Cancel outflow', signer, account: id, outflow: (await account(c, id)).loan?.outflow ?? 0 })
  } finally {
    await coffer('resume', '--dir', 'node-1')
  }
  const { page, done } = await visit(`#/loan/${id}`)
  await heading(page, /^The loan could not be paid out\. Your (remaining )?BTC has been returned/)
  await table(page, 'Debt in ckUSDC', 'Refunded payout')
  await inspect(page, 'refunded', newLoan)
  await done()
})

test('a loan that is repaid but for a remainder returns its collateral', async () => {
  const id = await fundedLoan('0.1', '1000')
  await paidOut(id)
  const { page, done } = await visit(`#/loan/${id}`)
  const { address } = await depositAddress(c, { account: id, asset: pool, purpose: 'repay' })
  await command('faucet', { asset: c.assets[pool]?.symbol, address, amount: '995' })
  await heading(page, /^Closed by a sale of collateral\. Your remaining BTC has been returned/)
  assert.match(await term(page, 'Debt cleared'), /^5\.\d+ ckUSDC/)
  await inspect(page, 'remainder', newLoan)
  await done()
})

test('a partial liquidation is in the headline, with its price and penalty', async () => {
  await liquidate(loans.full)
  const { page, done } = await visit(`#/loan/${loans.partial}`)
  await heading(page, /^Partly liquidated\. You still owe 3,500\.\d+\sckUSDC against 0\.112\d+\sBTC/)
  assert.match(await page.title(), /^Partly liquidated/)
  assert.equal(await term(page, 'BTC price'), '$42,000.00')
  assert.match(await term(page, 'Of which penalty'), /^0\.004166\d* BTC$/) // 5% of $3,500
  const collateral = await table(page, 'Collateral in BTC', 'Liquidated')
  assert.deepEqual([collateral.Sent, collateral['Left in the loan']], [20_000_000, Number(toUnits(await supplied(loans.partial), 8))])
  assert.ok(Number((await table(page, 'Debt in ckUSDC', 'Cleared by liquidation'))['Interest so far']) > 0)
  await inspect(page, 'partial', /^Add 0\.0\d+ BTC/)

  await repayWithTestCoins(page)
  await heading(page, /^Closed after a liquidation\. Your remaining BTC/)
  await done()
})

test('a fully liquidated loan is called repaid nowhere, even by a node without summaries', async () => {
  const { page, done } = await visit(`#/loan/${loans.full}`)
  await heading(page, /^Liquidated\. Your remaining BTC (is being|has been) returned/)
  assert.match(await page.title(), /^Liquidated/)
  assert.match(await term(page, 'Collateral taken'), /^0\.017(5|4999)\d* BTC$/)
  const collateral = await table(page, 'Collateral in BTC', 'Returned or withdrawn')
  assert.deepEqual([collateral.Sent, collateral['Left in the loan']], [2_000_000, 0])
  await inspect(page, 'full', returnStep)

  await page.route(/\/summary(\?|$)/, route => route.continue({ url: route.request().url().replace('/summary', '/no-such-route') }))
  await page.reload()
  await heading(page, /^Closed after a liquidation\./)
  await inspect(page, 'no-summary', returnStep)

  await page.goto(`${origin}/#/account/${(await account(c, loans.full)).controllers[0]}`)
  await page.getByLabel('Show the history of').selectOption(loans.full)
  await page.getByText('Collateral liquidated').waitFor()
  assert.match(await text(page, `option[value="${loans.full}"]`), /Closed after a liquidation$/)
  await inspect(page, 'dashboard')
  await done()
})

test('a write-off is shown beside the liquidation that took all collateral', async () => {
  await liquidate(loans.insolvent)
  const { page, done } = await visit(`#/loan/${loans.insolvent}`)
  await heading(page, /^Liquidated\. No ICP is left/)
  assert.match(await term(page, 'Debt written off'), /^1[12]\d\.\d\d ckUSDC$/) // $400 less $301.50 without the penalty
  assert.equal((await table(page, 'Collateral in ICP', 'Liquidated'))['Left in the loan'], 0)
  assert.equal((await table(page, 'Debt in ckUSDC', 'Written off'))['Owed now'], 0)
  await inspect(page, 'written-off', newLoan)
  await done()
})

test('an expired loan asks for nothing, and accounts for late collateral', async () => {
  // No vote shortens the deposit window of a day, but an expired receipt opens its loan as expired.
  const prepared = await prepareUnsignedLoan(c, { ...terms, collateral: '0.1', amount: '1000' })
  const receipt = makeReceipt(c, { ...prepared.terms, expires: new Date(Date.now() - 60_000) })
  const { page, done } = await visit(receiptLink('', receipt).slice(1))
  await button(page, 'Restore loan').click()
  await heading(page, /^This loan has expired\. No BTC is waiting/)
  await deposit(receipt.account, '0.1')
  await heading(page, /^This loan has expired\. Your BTC (is being|has been) returned/)
  assert.equal(await page.locator('[data-address], .health').count(), 0)
  assert.equal((await table(page, 'Collateral in BTC', 'Returned or withdrawn')).Sent, 10_000_000)
  await inspect(page, 'expired', returnStep)
  await done()
})

test('the page says which halt affects a loan, and what the borrower can still do', async () => {
  const waiting = (await openLoan('0.1', '1000')).command.account
  const { page, done } = await visit(`#/loan/${loans.healthy}`)
  await button(page, 'Repay').waitFor()
  assert.doesNotMatch(await text(page), /halt/)
  await halt('btc')
  await page.getByText('Payouts of BTC are halted').waitFor()
  assert.match(
    await text(page, section('A halt affects this loan')),
    /cannot get collateral back.*can still repay or add collateral\. See the reason$/,
  )
  await inspect(page, 'halt-asset', repay)

  await halt()
  await page.getByText('Transfers of ckUSDC count only after the halt').waitFor()
  await inspect(page, 'halt-cluster', repay)
  await deposit(loans.healthy, '0.1')
  await heading(page, /against 0\.2\sBTC/)

  await page.goto(`${origin}/#/loan/${waiting}`)
  await page.getByText('Wait for the halt to end before you send collateral').waitFor()
  await page.getByText('You cannot withdraw it until the halt ends').waitFor()
  await inspect(page, 'halt-deposit', /^See the reason$/)
  await done()
})
