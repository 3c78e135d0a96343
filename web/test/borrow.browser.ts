/** What a borrower is shown before they commit. The test of escrow loans runs only on a testnet that offers them. */
import assert from 'node:assert/strict'
import { test as conditional } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { read } from 'coffer-sdk'
import { escrowOffer } from 'coffer-sdk/escrow/offer.ts'
import type { Page } from 'playwright-core'
import type { Schemas } from '../src/lib/types.ts'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  heading,
  moreAction,
  origin,
  picture,
  rewrite,
  test,
  visit,
  withoutWallet,
} from './browser.ts'
import { provideLiquidity } from './liquidity.ts'
import { ethereumKey, wallets } from './wallets.ts'

const c = await cluster()
await provideLiquidity(c, 'usdt.eth', 150_000)
const offersEscrow = (await escrowOffer(c)) !== undefined

// A node samples prices once a minute, so a new testnet has nothing to draw yet.
const hasSample = async () => (await read(c, '/v1/pools/{id}/history', { id: 'btc', step: '1m' })).points.some(p => Number(p.price) > 0)
for (let seconds = 0; !(await hasSample()); seconds++) {
  assert.ok(seconds < 120, 'the node has not sampled a price')
  await setTimeout(1000)
}

const phone = { viewport: { width: 390, height: 700 } }
const returnAddress = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const previews = '**/preview'
const amount = (page: Page) => page.getByRole('textbox', { name: 'Amount to borrow' })
const consent = (page: Page) => page.getByRole('checkbox', { name: 'I accept the risk of liquidation' })
const row = (page: Page, term: string) => page.locator(`dt:text-is("${term}") + dd`).innerText()
const chart = (page: Page) => page.getByRole('img', { name: /^Sampled prices of BTC/ })
const words = async (page: Page) => (await page.locator('main').innerText()).split(/\s+/).filter(word => /[\p{L}\d]/u.test(word)).length

/** Opens a completed borrow form for a new user. */
async function form(signed: boolean) {
  const visited = await visit('', {}, signed ? wallets.find(([name]) => name === 'MetaMask')?.[1] : withoutWallet)
  const { page } = visited
  page.setDefaultTimeout(60_000)
  if (signed) {
    await page.locator('header .seek', { hasText: '0x' }).click()
    await button(page, 'MetaMask').click()
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
  } else await page.getByLabel(/^Address that receives/).fill(ethereumKey().address)
  await page.getByLabel('Collateral return address').fill(returnAddress)
  await page.getByText(/^at least/).waitFor()
  return visited
}

async function assertInformed(page: Page, liquidationPrice: RegExp) {
  assert.match(await row(page, 'Liquidation price'), liquidationPrice)
  assert.match(await row(page, 'Cost'), /^[1-9][\d.]*\sUSDT monthly interest\s+[\d.]+%/)
  await page.getByText(/^(Deposits are|Bitcoin in escrow is) not insured/).waitFor()
}

async function assertConsentUnlocks(page: Page, commit: string) {
  await page.getByText('Accept the risk to continue.').waitFor()
  assert.ok(await button(page, commit).isDisabled())
  assert.ok(!(await consent(page).isChecked()))
  await consent(page).check()
  await button(page, commit).click({ trial: true })
}

for (const [kind, review, commit] of [
  ['signed', 'Review loan', 'Sign'],
  ['unsigned', 'Continue without a wallet', 'Open loan'],
] as const) {
  test(`the default ${kind} loan shows its cost in few words and needs no consent`, async () => {
    const { page, done } = await form(kind === 'signed')
    await chart(page).waitFor()
    const onForm = await words(page)
    await picture(page, `borrow-${kind}`, true)
    await button(page, review).click()
    await assertInformed(page, /^BTC below \$30,000\.0/)
    await button(page, commit).click({ trial: true })
    assert.equal(await consent(page).count(), 0)
    await assertMainAction(page, new RegExp(`^${commit}$`))
    const onReview = await words(page)
    await done()
    assert.ok(onForm + onReview <= 250, `the form has ${onForm} words, and the review ${onReview}`)
  })

  test(`a risky ${kind} loan needs consent, and again when its terms change`, async () => {
    const { page, done } = await form(kind === 'signed')
    await amount(page).fill('18500')
    await button(page, review).click()
    await assertInformed(page, /^BTC below \$46,250\.0/)
    await page.getByText(/if it loses\s+7% of its value/).waitFor()
    await picture(page, `risky-${kind}`, true)
    await assertAccessible(page)
    await assertConsentUnlocks(page, commit)

    await page.goBack()
    await amount(page).fill('15000')
    let fail = () => undefined as unknown
    const failing = new Promise<void>(resolve => (fail = resolve))
    await page.route(previews, route => failing.then(() => route.abort()))
    await button(page, review).click()
    await page.getByText(/^Checking the \w+ with a node/).waitFor()
    assert.ok(await button(page, commit).isDisabled(), 'the preview is loading')
    fail()
    await page.getByRole('alert').waitFor()
    assert.ok(await button(page, commit).isDisabled(), 'the preview has failed')
    await page.unroute(previews)
    await assertConsentUnlocks(page, commit)

    await rewrite<Schemas['Preview']>(page, previews, p => Object.assign(p.after ?? {}, { healthFactor: '1200000000000000000' }))
    await assertConsentUnlocks(page, commit)
    await done()
  })
}

test('borrowing more and withdrawing collateral show the whole debt, and need consent if they are risky', async () => {
  const { page, done } = await form(true)
  await page.getByLabel('Collateral', { exact: true }).fill('0.1')
  await amount(page).fill('2000')
  await button(page, 'Review loan').click()
  await button(page, 'Sign').click()
  await button(page, 'Send test coins').click()
  await heading(page, /^You owe 2,000/, 180_000)

  await moreAction(page, 'Borrow more')
  await amount(page).fill('1000')
  await button(page, 'Review loan').click()
  await assertConsentUnlocks(page, 'Sign')
  await assertInformed(page, /^BTC below \$37,5\d\d/)
  await page.goBack()

  await moreAction(page, 'Withdraw collateral')
  await page.getByLabel('Amount to withdraw').fill('0.04')
  await page.getByLabel('Your address on Bitcoin').fill(returnAddress)
  await button(page, 'Review withdrawal').click()
  await assertConsentUnlocks(page, 'Sign')
  await assertInformed(page, /^BTC below \$41,[67]\d\d/)
  await picture(page, 'risky-withdrawal', true)
  await done()
})

async function assertRateOnFirstScreen(page: Page) {
  const cost = page.locator('.field', { has: amount(page) }).getByText(/^[\d.]+% (APY|a year)/)
  const box = await cost.boundingBox()
  const bar = await page.locator('.act').boundingBox()
  assert.ok(
    box && bar && box.y + box.height <= Math.min(bar.y, phone.viewport.height),
    `the rate is at ${box?.y}, and the button at ${bar?.y}`,
  )
}

test('the first screen of a phone has the loan and its rate, which is the rate that a node then quotes', async () => {
  const { page, done } = await visit('', phone, withoutWallet)
  if (offersEscrow) await page.getByRole('radio', { name: 'Escrow loan' }).waitFor()
  await chart(page).waitFor()
  await picture(page, 'first-screen')
  await assertRateOnFirstScreen(page)
  const rate = async () => Number.parseFloat(await page.getByText(/% APY/).innerText())
  const estimate = await rate()
  await page.getByLabel(/^Address that receives/).fill(ethereumKey().address)
  await page.getByLabel('Collateral return address').fill(returnAddress)
  await page.getByText(/^at least/).waitFor()
  assert.ok(Math.abs((await rate()) - estimate) < 0.02, `${estimate}% became ${await rate()}%`)
  await done()
})

conditional(
  'an escrow loan shows its fixed cost, and needs consent if it is risky',
  { skip: !offersEscrow, timeout: 240_000 },
  async () => {
    const { page, done } = await visit('#/escrow', phone)
    await page.getByRole('radio', { name: 'Escrow loan' }).waitFor()
    await picture(page, 'first-screen-escrow')
    await assertRateOnFirstScreen(page)
    assert.ok(Number(await page.locator('.health b').innerText()) >= 1.5)
    await amount(page).fill('12000')
    await button(page, 'Use a test key').click()
    await button(page, 'Fill in the testnet’s values').click()
    await page.getByLabel('I have read these risks').check()
    await button(page, 'Review escrow loan').click()
    await assertConsentUnlocks(page, 'Sign')
    await assertInformed(page, /^BTC below \$34,\d{3}/)
    assert.match(await row(page, 'Cost'), /a year, fixed$/)
    await picture(page, 'risky-escrow', true)
    await done()
  },
)

test('the suggested loan is not risky with any collateral, or at a lower price', async () => {
  const { page, done } = await visit()
  const assertSafe = async () => {
    assert.ok(Number(await page.locator('.health b').innerText()) >= 1.5)
    assert.equal(await page.locator('#over').innerText(), '')
  }
  await rewrite<{ pools: Schemas['Pool'][] }>(page, /\/v1\/pools(\?|$)/, ({ pools }) =>
    Object.assign(pools.find(p => p.id === 'btc')?.price ?? {}, { low: '4200000000000' }),
  )
  await page.getByText('$10,000.00', { exact: true }).waitFor()
  for (const id of Object.keys(c.grammar.pools)) {
    await page.getByLabel('Collateral asset').selectOption(id)
    await assertSafe()
  }
  await done()
})

test('the chart draws the liquidation price, and admits a gap, an empty history and a failure', async () => {
  const history = '**/v1/pools/btc/history?*'
  let points = Array.from({ length: 180 }, (_, i) => ({
    time: new Date(Date.now() - (180 - i) * 4 * 3_600_000).toISOString(),
    price: `${Math.round(47_000 + 6000 * Math.sin(i / 14))}00000000`,
  })).filter((_, i) => i < 60 || i > 80)
  const { page, done } = await visit('', {}, page => rewrite<object>(page, history, answer => Object.assign(answer, { points })))
  await page.getByText(/^BTC price, 30\sdays, with gaps$/).waitFor()
  assert.equal((await chart(page).locator('.prices').getAttribute('d'))?.match(/M/g)?.length, 2)
  await amount(page).fill('16430') // The liquidation price of $41,075 is a quarter of the way from $37,100 to $53,000.
  assert.equal(await chart(page).locator('.level').getAttribute('d'), 'M0 75H100')
  await page.locator('figure').getByText('Liquidation price $41,075.00').waitFor()
  await picture(page, 'price-chart')
  points = []
  await page.reload()
  await page.getByText('No price history yet.').waitFor()
  await page.route(history, route => route.abort())
  await page.reload()
  await page.getByText('The price history is unavailable.').waitFor()
  await done()
})

test('the markets explain an outage without asking for a signed message', async () => {
  const { page, done } = await visit('#/market', {}, page =>
    rewrite<{ pools: Schemas['Pool'][] }>(page, /\/v1\/pools(\?|$)/, ({ pools }) => {
      for (const pool of pools) pool.blocks = [{ operation: 'borrow', code: 'CATCHING_UP' }]
    }),
  )
  await page.getByRole('row', { name: /^USDT.*catching up after an outage/ }).waitFor()
  assert.doesNotMatch(await page.locator('main').innerText(), /signed message/)
  await done()
})

test('the first page loads the pages that save a loan, but not those that load on demand', async () => {
  const { page, done } = await visit('')
  await page.waitForFunction(() => performance.getEntriesByType('resource').some(entry => entry.name.endsWith('/wallets.js')))
  await page.getByText(/^at least/).waitFor()
  const loaded = await page.evaluate(() => performance.getEntriesByType('resource').map(entry => entry.name))
  // The size limit in unit.test.ts does not count these two files.
  assert.doesNotMatch(loaded.join(' '), /\/(escrow|optional)\.js/)

  await page.route('**/_/*', route => route.abort())
  for (const at of [`loan/${'0'.repeat(32)}`, 'account', 'earn', 'payout/1', 'receipt', 'sign']) {
    await page.goto(`${origin}/#/${at}`)
    assert.doesNotMatch(await page.locator('h1').innerText(), /did not load/)
    await page.getByRole('region', { name: 'Audit status' }).getByText('Coffer is unaudited.').waitFor()
  }
  await page.getByRole('link', { name: 'who holds the coins' }).click()
  await heading(page, /did not load/)
  assert.match(page.url(), /#\/safety$/)
  await done()
})
