/** The Safety page shows who holds the coins. */
import assert from 'node:assert/strict'
import { read } from 'coffer-sdk'
import type { Page } from 'playwright-core'
import type { Schemas } from '../src/lib/types.ts'
import { assertAccessible, cluster, heading, origin, picture, rewrite, test, visit } from './browser.ts'

test('the Safety page leads with the reserves, and derives every vault that the ledger has', async () => {
  const { chains } = await read(await cluster(), '/v1/chains')
  const { page, done } = await visit('#/safety')
  await page.getByRole('row', { name: /^USDT on Ethereum [\d,.]+ counted \d\d:\d\d [\d,.]+ covered$/ }).waitFor()
  assert.deepEqual((await page.locator('h2').allInnerTexts()).slice(0, 2), ['Reserves', 'Operators'])
  await page.getByText('Vault addresses').click()
  await page.getByText(/^Your browser derived/).waitFor()
  const vaults = chains.flatMap(c => c.vaults ?? []).flatMap(v => (v.taproot ? [v.address, v.taproot] : [v.address]))
  assert.deepEqual((await page.locator('details[open] code').allInnerTexts()).sort(), vaults.sort())
  await assertAccessible(page)
  await picture(page, 'holders', true)
  await page.setViewportSize({ width: 320, height: 700 })
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth))
  await done()
})

test('contacts are a node’s claim, a false vault is hidden, and a sweep is no payout', async () => {
  const stranger = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
  const replace = (page: Page, url: RegExp, fields: object) =>
    page.route(url, async route => {
      const response = await route.fetch({ url: new URL('/v1/members', route.request().url()).href })
      await route.fulfill({ response, json: { ...(await response.json()), ...fields } })
    })
  const contacts = [
    { member: 'node-1', name: 'Operator 1', website: 'https://example.org/coffer', email: 'operator@example.org' },
    { member: 'node-2', name: stranger },
  ]
  const outflow = { asset: 'eth', chain: 'eth', symbol: 'ETH', decimals: 18, gross: '1', created: new Date().toISOString() }
  const { page, done } = await visit('#/safety', {}, async page => {
    await replace(page, /\/v1\/members/, { contacts })
    await replace(page, /\/v1\/chains/, { chains: [{ name: 'eth', vaults: [{ role: 'hot', address: stranger }] }] })
    await replace(page, /\/v1\/outflows/, {
      waitingFor: [],
      outflows: ['sweep', 'borrow'].map((kind, i) => ({ ...outflow, kind, id: i + 1 })),
    })
  })
  assert.equal(await page.getByRole('link', { name: 'example.org', exact: true }).getAttribute('href'), 'https://example.org/coffer')
  await page.getByText(/The node at 127.* lists these contacts/).waitFor()
  await picture(page, 'holders-contacts', true)
  await page.getByText('Vault addresses').click()
  await page.locator('dt:text-is("On Ethereum") + dd', { hasText: 'does not match the pinned keys' }).waitFor()
  assert.doesNotMatch(await page.content(), new RegExp(stranger))
  await page.getByRole('link', { name: 'status page' }).click()
  await page.getByRole('link', { name: 'Internal transfer 1' }).waitFor()
  await page.getByRole('link', { name: 'Payout 2' }).waitFor()
  await done()
})

test('reserves are those of one count, whatever the pool has received since', async () => {
  const counted = '2020-03-04T12:00:00Z'
  const { page, done } = await visit('#/safety', { timezoneId: 'UTC' }, async page => {
    const count = { counted, height: 1, books: '95000000', mustHold: '100000000', amount: '90000000', missing: '10000000' }
    await rewrite<Schemas['Status']>(page, /\/v1\/status/, s => Object.assign(s.custody.find(x => x.asset === 'btc') ?? {}, count))
  })
  await heading(page, /^Some reserves are missing/)
  await page.getByRole('row', { name: 'BTC on Bitcoin 1 counted 4 Mar 2020, 12:00 0.9 0.1 missing', exact: true }).waitFor()
  await assertAccessible(page)
  await done()
})

test('the reserves list each custodian’s coin, state and collateral, page by page', async () => {
  const phases = ['SENDING', 'KEPT', 'DUE', 'DEFAULTED']
  const coins = phases.map((phase, i) => ({
    account: String(i + 1).repeat(32),
    pool: 'btc',
    phase,
    owed: '10000000',
    collateralValue: '1200000000000',
    ...(i > 0 && { outpoint: `${'ab'.repeat(32)}:${i}`, amount: '9999000' }),
    ...(i > 1 && { deadline: '2020-03-04T12:00:00Z' }),
  }))
  const { page, done } = await visit('#/safety', { timezoneId: 'UTC', viewport: { width: 320, height: 700 } }, async page => {
    await page.route(/\/v1\/custodians/, async route => {
      const response = await route.fetch()
      const later = new URL(route.request().url()).searchParams.get('cursor')
      const listed = later ? { placements: coins.slice(3) } : { placements: coins.slice(0, 3), next: coins[2]?.account }
      await route.fulfill({ response, json: { ...(await response.json()), count: 4, owed: '40000000', ...listed } })
    })
  })
  await page.getByText(/^4 custodians must return 0.4\sBTC/).waitFor()
  await page.getByRole('row', { name: /^111111…1111 Being sent 0.1\sBTC \$12,000/ }).waitFor()
  await page.getByRole('row', { name: /^333333…3333 Recalled, due 4 Mar 2020, 12:00 0.09999\sBTC ababab…abab:2 / }).waitFor()
  await assertAccessible(page)
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth))
  await picture(page, 'holders-custodians', true)
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('row', { name: /^444444…4444 In default/ }).waitFor()
  await page.getByRole('button', { name: 'Previous' }).click()
  await page.getByRole('row', { name: /^222222…2222 Kept/ }).waitFor()
  await done()
})

test('the links of earlier releases lead to the pages that replace them', async () => {
  const { page, done } = await visit('#/committee')
  await heading(page, /nodes are online/)
  await page.goto(`${origin}/#/risk`)
  await page.getByRole('heading', { name: 'Loss coverage' }).waitFor()
  assert.deepEqual(await page.getByRole('navigation').getByRole('link').allInnerTexts(), ['Borrow', 'Earn', 'Account', 'Markets', 'Safety'])
  await done()
})
