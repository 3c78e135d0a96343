/** Litecoin as collateral, as supply and as a loan. ONLY=litecoin runs it against a testnet with the chains btc,eth,ltc. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { before } from 'node:test'
import { bech32 } from '@scure/base'
import { type Coffer, read } from 'coffer-sdk'
import { parseReceipt } from 'coffer-sdk/unsigned'
import type { Page } from 'playwright-core'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  moreAction,
  origin,
  picture,
  test,
  visit,
  withoutWallet,
} from './browser.ts'
import { provideLiquidity } from './liquidity.ts'
import { ethereumKey } from './wallets.ts'

const segwit = (hrp: string) => bech32.encode(hrp, [0, ...bech32.toWords(randomBytes(20))])
const own = segwit('rltc')

let c: Coffer
before(async () => {
  c = await cluster()
  await provideLiquidity(c, 'usdt.eth', 50_000)
})

async function inspect(page: Page, name: string) {
  await assertAccessible(page)
  await picture(page, name, true)
}

async function sendWhatIsShown(page: Page, asset: string) {
  const amount = (await page.locator('.slip .big').innerText()).split(/\s/)[0]
  await command('faucet', { asset, address: await page.locator('[data-address]').getAttribute('data-address'), amount })
}

test('a holder of LTC borrows without a wallet, repays and gets the LTC back', async () => {
  // Without the testnet's token, the page has no wallet and shows the waits of a real network.
  const { page, done } = await visit('', {}, withoutWallet)
  page.setDefaultTimeout(60_000)
  await button(page, 'Connect wallet').click()
  await page.getByRole('link', { name: 'open an unsigned loan' }).waitFor()
  await inspect(page, 'ltc-connect')
  await page.getByRole('link', { name: 'open an unsigned loan' }).click()
  assert.equal(await page.getByLabel('Collateral asset').inputValue(), 'ltc')
  await page.getByLabel('Collateral', { exact: true }).fill('30')
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill('500')
  await page.getByLabel(/^Address that receives/).fill(ethereumKey().address)
  const back = page.getByLabel('Collateral return address')
  await back.fill(segwit('bcrt'))
  await page.getByText(/^This is a Bitcoin address/).waitFor()
  assert.ok(await button(page, 'Continue without a wallet').isDisabled())
  const wait = page.getByText('A top-up protects a loan from liquidation only after about 15 minutes.')
  await wait.waitFor()
  await inspect(page, 'ltc-form')
  await back.fill(`litecoin:${own}`)
  await button(page, 'Continue without a wallet').click()
  await page.getByText('You owe nothing until').waitFor()
  await inspect(page, 'ltc-review')
  await button(page, 'Open loan').click()

  assert.match((await page.locator('[data-address]').getAttribute('data-address')) ?? '', /^rltc1/)
  assert.equal(await button(page, 'Use a browser wallet').count(), 0)
  await assertMainAction(page, /^Pay 30 LTC with your wallet$/)
  await inspect(page, 'ltc-deposit')
  await sendWhatIsShown(page, 'LTC')
  await heading(page, /^You owe/)
  await button(page, 'Add collateral').click()
  await page.getByLabel('Amount to add').fill('1')
  await wait.waitFor()
  await inspect(page, 'ltc-top-up')
  await moreAction(page, 'Withdraw collateral')
  await page.getByText('has no wallet that can sign requests').waitFor()
  await button(page, 'Repay').click()
  await sendWhatIsShown(page, 'USDT')
  await heading(page, /^Repaid\. Your LTC has been returned/)
  await inspect(page, 'ltc-repaid')
  const { outflows } = await read(c, '/v1/accounts/{id}/outflows', { id: parseReceipt(c, page.url()).account })
  assert.ok(outflows.some(o => o.to === own && Number(o.gross) > 29.9))
  await page.getByRole('link', { name: 'Track the return' }).click()
  await page.getByText(own).first().waitFor()
  await inspect(page, 'ltc-payout')
  await done()
})

test('LTC is supplied, borrowed and repaid with a wallet of another chain', async () => {
  const { page, done } = await visit()
  page.setDefaultTimeout(60_000)
  await page.getByLabel('Asset to borrow').selectOption('ltc')
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill('5')
  await page.getByLabel(/^Address that receives/).fill(own)
  await button(page, 'Try it with test coins').click()
  await heading(page, /^You owe 5(\.\d+)?\sLTC/)
  await button(page, 'Repay').click()
  await page.getByText('A repayment in LTC counts only when it is final').waitFor()
  await inspect(page, 'ltc-debt')
  await button(page, 'Send test coins').click()
  await heading(page, /^Repaid\. Your BTC has been returned/)

  await page.goto(`${origin}/#/safety`)
  await page.getByText('Vault addresses').click()
  await page.getByText(/^rltc1q/).waitFor()
  assert.equal(await page.getByText('A vault does not match').count(), 0)
  await inspect(page, 'ltc-safety')
  await done()
})
