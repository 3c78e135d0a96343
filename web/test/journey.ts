/** A loan from the first click to the returned collateral. It is the first test of browser.test.ts, and ONLY=journey runs it alone. */
import assert from 'node:assert/strict'
import { assertMainAction, button, heading, picture, repayWithTestCoins, test, visit } from './browser.ts'

test('a new user takes a loan with one click, repays it and gets the collateral back', async () => {
  const { page, done } = await visit()
  await button(page, 'Try it with test coins').click({ timeout: 60_000 })
  await heading(page, /^You owe 12,000(\.\d+)? USDT/, 240_000)
  assert.match((await page.title()).replaceAll('\u00a0', ' '), /^Paid out: 12,000 USDT/)
  await picture(page, 'loan')
  await assertMainAction(page, /^Repay$/)
  await repayWithTestCoins(page)
  await heading(page, /^Repaid\. Your BTC has been returned/, 240_000)
  await assertMainAction(page, /^Take a new loan$/)
  await done()
})
