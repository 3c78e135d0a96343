import { after, test } from 'node:test'
import { close, visit } from './browser.ts'

after(close)

const timeout = 120_000
const guardians = ['a', 'b'].map(digit => digit.repeat(64))
const bond = { member: 'node-1', outpoint: `${'c'.repeat(64)}:0`, symbol: 'BTC', decimals: 8, amount: '100000000', blocks: 1440 }
const covered = { guardians, theftCoverBps: 13_000, coverLimitBps: 12_500, external: [{ ...bond, formerGuardians: true }] }

const visitWith = (hash: string, path: RegExp, fields: object) =>
  visit(hash, {}, async page => {
    await page.route(path, async route => {
      const response = await route.fetch()
      await route.fulfill({ response, json: { ...(await response.json()), ...fields } })
    })
  })

test('the Safety page shows that too few guardians are watching', { timeout }, async () => {
  const seen = new Date().toISOString()
  const bondWatch = { watching: false, quorum: 2, guardians: [{ key: guardians[0], seen, snapshot: seen }, { key: guardians[1] }] }
  const { page, done } = await visitWith('#/risk', /\/v1\/bonds/, { ...covered, insured: false, bondWatch })
  await page.getByText('not insured, because too few guardians are watching').waitFor()
  await page.getByText('Bonds and guardians').click()
  for (const name of [/^aaaa.*ledger checked up to/, /^bbbb.*never/, /^node-1.*under former guardians/])
    await page.getByRole('row', { name }).waitFor()
  await done()
})

test('a vote shows the cover that would follow it', { timeout }, async () => {
  const theftCover = { nowBps: 14_300, afterBps: 9_500, suspendsDeposits: true }
  const admission = { hash: 'ab'.repeat(32), proposal: { kind: 'admit' }, effects: [], by: 'node-1', yes: [], needs: 3, theftCover }
  const { page, done } = await visitWith('#/committee', /\/v1\/votes/, { proposals: [admission] })
  await page.getByText(/Theft cover: 143[.0]*% → 95[.0]*%.*deposits would be suspended/s).waitFor()
  await done()
})
