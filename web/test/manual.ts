/**
 * Follows docs/use/README.md on a new testnet, started as that page says. To refresh the page's pictures, run:
 *
 *     ONLY=manual PICTURES=../docs/use/images COFFER_APP=LINK npm run browser
 */
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { button, heading, repayWithTestCoins, test, visit } from './browser.ts'

/** At this width, the text stays legible in a page of the manual. */
const viewport = { width: 1120, height: 900 }

/** Saves the top of the page if PICTURES names a directory. */
async function figure(page: Page, name: string, height: number) {
  const dir = process.env.PICTURES
  if (!dir) return
  await page.getByRole('heading', { level: 1 }).click() // This takes the focus ring off the last control.
  await page.evaluate(() => scrollTo(0, 0))
  await page.waitForTimeout(1500) // Quotes and charts load after the heading.
  await page.screenshot({ path: join(dir, `${name}.png`), clip: { x: 0, y: 0, width: viewport.width, height } })
}

test('a reader of the manual supplies USDT', async () => {
  const { page, done } = await visit('', { viewport })
  await page.getByRole('link', { name: 'Earn', exact: true }).click()
  for (const name of ['Supply USDT on Ethereum', 'Open an account', 'Sign', 'Send test coins']) await button(page, name).click()
  await heading(page, /^Your (9,99\d|10,000)(\.\d+)? USDT/)
  await done()
})

test('a reader of the manual borrows and repays', async () => {
  const { page, done } = await visit('#/earn', { viewport })
  await page.getByRole('link', { name: 'Borrow', exact: true }).click()
  await page.getByLabel('Collateral', { exact: true }).fill('0.2')
  await page.getByLabel('Amount to borrow', { exact: true }).first().fill('5000')
  await page.getByText('1.60', { exact: true }).first().waitFor()
  await figure(page, 'borrow', 728)
  await button(page, 'Review loan').click()
  await button(page, 'Sign').click()
  await button(page, 'Send test coins').waitFor()
  await figure(page, 'collateral', 736)
  await button(page, 'Send test coins').click()
  await heading(page, /^You owe 5,000(\.\d+)? USDT/)
  await figure(page, 'loan', 624)
  await repayWithTestCoins(page)
  await heading(page, /^Repaid\. Your BTC has been returned/)
  await figure(page, 'repaid', 570)
  await done()
})
