import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { pools, read } from 'coffer-sdk'
import { close, cluster, visit } from './browser.ts'

after(close)

const timeout = 120_000

test('the table of markets leads to a page with the parameters and the rate curve of the pool', { timeout }, async () => {
  const pool = (await pools(await cluster())).find(p => p.id === 'btc')
  assert.ok(pool)
  const { page, done } = await visit()
  await page.getByRole('link', { name: 'Markets' }).click()
  await page.getByRole('link', { name: 'BTC on Bitcoin', exact: true }).click()
  await page.getByRole('heading', { level: 1, name: 'BTC on Bitcoin' }).waitFor()
  const value = async (term: string) => (await page.locator(`dt:has-text("${term}") + dd`).innerText()).trim()
  assert.equal(await value('Loan-to-value limit'), `${pool.ltvBps / 100}%`)
  assert.equal(await value('Liquidation threshold'), `${pool.liquidationThresholdBps / 100}%`)
  assert.equal(await value('Liquidation penalty'), `${pool.bonusBps / 100}%`)
  assert.equal(await value('At 100%'), `${Math.round(Number(pool.clearingRate) * 10_000) / 100}%`)
  const history = page.waitForResponse(/\/v1\/pools\/btc\/history\?.*step=72h/)
  await page.getByLabel('Period').selectOption({ label: 'Last 365 days' })
  assert.ok((await history).ok())
  await done()
})

test('the status page shows floats, price sources and releases when every node takes two seconds', { timeout }, async () => {
  const { version } = await read(await cluster(), '/v1/status')
  const { page, done } = await visit('#/committee', {}, async page => {
    await page.route(/\/v1\/(status|sessions)/, async route => {
      await new Promise(resume => setTimeout(resume, 2000))
      await route.continue()
    })
  })
  const section = (name: string) => page.locator('section', { has: page.getByRole('heading', { name, exact: true }) })
  await page.getByRole('heading', { level: 1, name: /^All 4 nodes are online/ }).waitFor()
  await section('Nodes').getByRole('cell', { name: version, exact: true }).nth(3).waitFor()
  await section('Floats')
    .getByRole('row', { name: /^ETH on Ethereum gas \d/ })
    .waitFor()
  await section('Price sources')
    .getByText(/[1-9] of \d healthy/)
    .nth(3)
    .waitFor()
  assert.doesNotMatch(await section('Price sources').innerText(), /127\.0\.0\.1|localhost/)
  await done()
})
