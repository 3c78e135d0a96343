import { after } from 'node:test'
import { assertAccessible, close, test, visit } from './browser.ts'

after(close)

// The cut is added to the node's answers, because a real one would affect the other suites.
test('the loan form and the market page show a passed cut', async () => {
  const thresholdCut = { pool: 'btc', targetBps: 1000, nextStep: '2040-01-10T12:00:00Z', lastStep: '2040-03-10T12:00:00Z' }
  const { page, done } = await visit('', {}, async page => {
    await page.route(/\/v1\/pools(\?|$)/, async route => {
      const response = await route.fetch()
      const json = await response.json()
      json.pools.find((p: { id: string }) => p.id === 'btc').thresholdCut = thresholdCut
      await route.fulfill({ response, json })
    })
  })
  await page.locator('#send').fill('0.5')
  await page.locator('#get').fill('10000')
  await page.getByText(/threshold of BTC to 10% in steps from .*Jan 2040.* would then be 0\.\d\d\. The loan can be liquidated/).waitFor()
  await assertAccessible(page)
  await page.getByRole('link', { name: 'Markets' }).click()
  await page.locator('a[href="#/market/btc"]').click()
  await page.getByText(/threshold of BTC to 10% in steps from .*Mar 2040, \d\d:\d\d\.$/).waitFor()
  await done()
})
