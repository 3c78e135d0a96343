/** The forms keep their input, explain themselves, and work with a slow node. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { origin, visit } from './browser.ts'
import { wallets } from './wallets.ts'

const options = { timeout: 120_000 }
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).first()
const amount = (page: Page) => page.getByRole('textbox', { name: 'Amount to borrow' })
const payee = (page: Page) => page.getByLabel(/^Address that receives/)
const address = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'

/** Waits until a field is marked as invalid and its own description names the cause. */
async function explained(page: Page, label: string, cause: RegExp) {
  const field = page.getByRole('textbox', { name: label })
  const [id] = (await field.getAttribute('aria-describedby'))?.split(' ') ?? []
  await page.locator(`[id="${id}"]`).getByText(cause).waitFor()
  assert.equal(await field.getAttribute('aria-invalid'), 'true')
}

/** Makes the nodes suggest this Max fee for USDT, in base units, whatever gas costs on the testnet. */
const suggestMaxFee = (page: Page, suggestedMaxFee: string) =>
  page.route('**/v1/pools/usdt.eth?*', async route => {
    const answer = await route.fetch()
    const pool = await answer.json()
    await route.fulfill({ response: answer, json: { ...pool, payoutFee: { ...pool.payoutFee, suggestedMaxFee } } })
  })

test('the borrow form explains its errors and keeps its input', options, async () => {
  const { page, done } = await visit()
  await amount(page).fill('1.000,50', { timeout: 60_000 })
  await payee(page).fill(`ethereum:${address}@999`)
  await explained(page, 'Address that receives', /is for chain 999/)
  await page.getByText('Correct the address that receives the loan.').first().waitFor()
  assert.ok(await button(page, 'Review loan').isDisabled())
  await payee(page).fill(`ethereum:${address}`)
  await page.getByLabel('Collateral return address').fill('bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt081')
  await explained(page, 'Collateral return address', /a character is wrong/)
  await page.locator('.field:has([aria-invalid=true])').getByRole('button', { name: 'Use my wallet’s address' }).click()
  await button(page, 'Review loan').click()
  await page.getByText(new RegExp(`To: eip155:\\d+:${address}`)).waitFor()
  await page.getByRole('link', { name: 'Back' }).click()
  await page.reload()
  assert.equal(await amount(page).inputValue(), '1.000,50')
  assert.equal(await payee(page).inputValue(), `ethereum:${address}`)
  await done()
})

test('without a wallet, the forms offer to connect one', options, async () => {
  const { page, done } = await visit()
  await page.evaluate(() => {
    sessionStorage.clear()
    localStorage.clear()
  })
  await page.reload()
  await button(page, 'Connect wallet').waitFor()
  await page.goto(`${origin}/#/earn`)
  await button(page, 'Supply BTC on Bitcoin').click()
  await page.getByRole('main').getByRole('button', { name: 'Connect wallet' }).click()
  await page.getByRole('dialog').waitFor()
  await done()
})

test('a slow preview is shown, and a high fee must be accepted before signing', options, async () => {
  const { page, done } = await visit()
  let previews = 0
  await page.route('**/v1/requests/preview', async route => {
    const answer = await route.fetch()
    previews++
    await new Promise(resolve => setTimeout(resolve, 2000))
    // The test must not depend on the pool's liquidity. It submits nothing.
    await route.fulfill({ response: answer, json: { ...(await answer.json()), code: 'OK' } })
  })
  await suggestMaxFee(page, '30000000')
  await amount(page).fill('200', { timeout: 60_000 })
  await page.getByText(/^at least 170\sUSDT/).waitFor()
  await button(page, 'Review loan').click()
  const [before, since] = [previews, Date.now()]
  await page.getByText('Accept the network fee to continue.').waitFor()
  assert.match(await page.locator('pre.text').innerText(), /\nMax fee: 30\.000000 USDT\n/)
  assert.ok(await button(page, 'Sign').isDisabled())
  await page.getByRole('checkbox', { name: /^I accept a network fee of up to 30\sUSDT/ }).check()
  await button(page, 'Sign').click({ trial: true })
  assert.ok(previews - before <= 1 + (Date.now() - since) / 8000, `${previews - before} previews`)
  await done()
})

test('a click counts although the form moves while the mouse button is down', options, async () => {
  const { page, done } = await visit()
  // The test must not depend on the pool's liquidity. It submits nothing.
  await page.route('**/v1/requests/preview', async route => {
    const answer = await route.fetch()
    await route.fulfill({ response: answer, json: { ...(await answer.json()), code: 'OK' } })
  })
  await amount(page).fill('2000', { timeout: 60_000 })
  const review = button(page, 'Review loan')
  await review.evaluate(e => e.addEventListener('pointerdown', () => e.style.setProperty('translate', '0 200px')))
  await review.click({ delay: 80 })
  await page.waitForURL(/#\/sign$/, { timeout: 10_000 })
  await done()
})

test('a small amount can be withdrawn to the connected wallet, and Max signs max', options, async () => {
  const { page, done } = await visit('#/earn', {}, wallets.find(([name]) => name === 'MetaMask')?.[1])
  await page.locator('header .seek').first().click()
  await page
    .getByRole('button', { name: /^MetaMask/ })
    .first()
    .click()
  await button(page, 'Supply USDT on Ethereum').click()
  await button(page, 'Open an account').click()
  await button(page, 'Sign').click()
  await button(page, 'Send test coins').click()
  await button(page, 'Withdraw USDT on Ethereum').click({ timeout: 90_000 })
  assert.match(await page.getByLabel('Your address on Ethereum').inputValue(), /^0x[\da-f]{40}$/i)
  await button(page, 'Max').click()
  await button(page, 'Review withdrawal').click()
  await page.getByText(/Amount: max USDT/).waitFor()
  await page.getByRole('link', { name: 'Back' }).click()
  const much = page.getByLabel('Amount to withdraw')
  assert.ok(Number(await much.inputValue()) > 9000)
  await suggestMaxFee(page, '5000000')
  await much.fill('60 USDT') // The smallest withdrawal is 50 USDT.
  await page.getByText('The network fee can exceed 5% of this amount.').waitFor()
  await button(page, 'Review withdrawal').click()
  await page.getByRole('checkbox', { name: /^I accept a network fee/ }).check()
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\/\d+$/)
  await done()
})
