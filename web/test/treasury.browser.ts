import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { close, visit } from './browser.ts'

after(close)

const timeout = 120_000

test('the status page shows the treasuries, and how to veto a payment', { timeout }, async () => {
  const soon = new Date(Date.now() + 3_600_000).toISOString()
  const payment = {
    hash: 'ab'.repeat(32),
    proposal: { kind: 'treasury', text: 'hosting', pool: 'usdt.eth' },
    effects: [`pool usdt.eth: the treasury pays 100.00 USDT to account ${'c'.repeat(32)}`],
    ...{ by: 'node-1', yes: ['node-1', 'node-2', 'node-3'], needs: 3, effective: soon, objectUntil: soon, objectedBps: 1250 },
  }
  const { page, done } = await visit('#/committee', {}, async page => {
    await page.route(/\/v1\/votes/, async route => {
      const response = await route.fetch()
      await route.fulfill({ response, json: { ...(await response.json()), proposals: [payment] } })
    })
    await page.route(/\/v1\/treasury/, async route => {
      const response = await route.fetch()
      const json = await response.json()
      const figures = { treasuryBalance: '120000000', interestIncome: '100000000', feeIncome: '50000000', gasCosts: '30000000' }
      Object.assign(
        json.pools.find((t: { pool: string }) => t.pool === 'usdt.eth'),
        figures,
      )
      await route.fulfill({ response, json })
    })
  })
  const section = (name: string) => page.locator('section', { has: page.getByRole('heading', { name, exact: true }) })
  await section('Treasuries')
    .getByRole('row', { name: /^USDT on Ethereum 120(\.00)? 150(\.00)? 30(\.00)? / })
    .waitFor()
  await section('Votes').getByText('coffer veto abababab').waitFor()
  assert.match(await section('Votes').innerText(), /Depositors can veto this until .* 12\.50?% of deposits/)
  await done()
})
