/** The loan page beside a node that lags or lies, and what it says about money. The loans need the USDT that earlier suites supply. */
import assert from 'node:assert/strict'
import { type Coffer, prepare, submit } from 'coffer-sdk'
import type { Page } from 'playwright-core'
import { button, cluster, heading, link, origin, test, visit } from './browser.ts'
import { Provider } from './provider.ts'
import { ethereumKey, personalSign } from './wallets.ts'

async function faucet(asset: string, address: string | null, amount: string | undefined) {
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` }
  const answer = await fetch(`${origin}/faucet`, { method: 'POST', headers, body: JSON.stringify({ asset, address, amount }) })
  assert.ok(answer.ok, await answer.text())
}

async function openLoan(c: Coffer, key = ethereumKey(), to = key.address) {
  const signer = `${c.assets.eth?.caip2}:${key.address}`
  const terms = { collateral: '0.5', collateralPool: 'eth', amount: '400', pool: 'usdt.eth', to, refundTo: key.address, maxFee: '50' }
  const p = await prepare(c, { action: 'Open loan', signer, ...terms, autoReturn: true, overpaymentTo: to })
  assert.equal(p.preview.code, 'OK', p.preview.detail)
  await submit(c, p, { scheme: 'eip191', signature: personalSign(key.privateKey, `0x${Buffer.from(p.text).toString('hex')}`) })
  return p.command.account
}

async function visitWith(wallet: Provider, id: string) {
  await faucet('ETH', wallet.key.address, '2')
  const visited = await visit(`#/loan/${id}`, {}, wallet.inject)
  const header = visited.page.locator('header .seek').first()
  await header.getByText('0x').waitFor()
  await header.click()
  await button(visited.page, wallet.name).click()
  await visited.page.getByRole('dialog').waitFor({ state: 'hidden' })
  return visited
}

/** Records the first node's answers about an account. While `lags` is set, that node repeats them. */
async function laggingNode(page: Page, c: Coffer, id: string) {
  const state = { lags: false }
  for (const part of ['', '/activities', '/inflows']) {
    const path = `${c.nodes[0]}/v1/accounts/${id}${part}`
    const body = await (await fetch(path)).text()
    await page.route(
      url => url.origin + url.pathname === path,
      route =>
        state.lags
          ? route.fulfill({ body, contentType: 'application/json', headers: { 'Access-Control-Allow-Origin': '*' } })
          : route.continue(),
    )
  }
  return state
}

const send = /^Send [\d.]+\s\w+ on \w+$/

test('a node that has not seen a transfer does not get it offered again after a reload', async () => {
  const [c, wallet] = [await cluster(), new Provider('Key Wallet')]
  const id = await openLoan(c, wallet.key)
  const { page, done } = await visitWith(wallet, id)
  const node = await laggingNode(page, c, id)
  await button(page, send).click()
  await heading(page, /deposit is pending|is being paid out|You owe/, 60_000)
  node.lags = true
  await page.reload()
  const offer = button(page, send).and(page.locator(':enabled'))
  await page
    .getByText(/Coffer has (not )?seen/)
    .or(offer)
    .first()
    .waitFor()
  assert.equal(await offer.count(), 0, 'the page offers to send the collateral a second time')
  await done()
})

test('the headline does not ask for collateral that the wallet may have sent', async () => {
  const [c, wallet] = [await cluster(), new Provider('Key Wallet')]
  const id = await openLoan(c, wallet.key)
  const { page, done } = await visitWith(wallet, id)
  const node = await laggingNode(page, c, id)
  node.lags = true
  wallet.losesAnswer = true
  await button(page, send).click()
  await page.getByText('the result is unknown').waitFor()
  const headline = await page.locator('h1').innerText()
  await done()
  assert.doesNotMatch(headline, /^Send /)
})

test('the dashboard shows a transfer that the wallet has sent, and does not ask for it', async () => {
  const [c, wallet] = [await cluster(), new Provider('Key Wallet')]
  const id = await openLoan(c, wallet.key)
  const { page, done } = await visitWith(wallet, id)
  const node = await laggingNode(page, c, id)
  node.lags = true
  await button(page, send).click()
  await page.getByText('Coffer has not seen the transfer yet. Do not').waitFor()
  await page.evaluate(() => location.assign('#/account'))
  await page.getByText('Your transfer has not been seen yet').waitFor()
  const text = await page.locator('main').innerText()
  await done()
  assert.doesNotMatch(text, /Send collateral/)
})

test('one node cannot choose the asset that the loan page asks for', async () => {
  const c = await cluster()
  const id = await openLoan(c)
  const { page, done } = await visit(`#/loan/${id}`, {}, async page => {
    await page.route(
      url => url.origin + url.pathname === `${c.nodes[0]}/v1/accounts/${id}`,
      async route => {
        const response = await route.fetch()
        const json = await response.json()
        const units = '200000000'
        Object.assign(json.loan, { collateralPool: 'btc', collateral: units, missing: units, deposit: undefined })
        await route.fulfill({ response, json })
      },
    )
  })
  await page.locator('[data-address]').waitFor()
  const slip = await page.locator('.slip').allInnerTexts()
  await done()
  assert.match(slip.join(), /ETH/)
})

test('the repayment panel says where an overpayment goes', async () => {
  const [c, wallet] = [await cluster(), new Provider('Key Wallet')]
  const merchant = ethereumKey().address
  const id = await openLoan(c, wallet.key, merchant)
  const { page, done } = await visitWith(wallet, id)
  await button(page, send).click()
  await button(page, 'Repay').click({ timeout: 90_000 })
  await page.getByText('Amount to repay in full').waitFor()
  const panel = page.getByRole('region', { name: 'Manage your loan' })
  const overpaymentTo = await page.locator('dt:text-is("Payout and overpayment address") + dd').innerText()
  const inFull = await panel.innerText()
  await button(page, 'Change amount').click()
  await page.getByLabel('USDT to send').fill('900')
  const tooMuch = await panel.innerText()
  await done()
  assert.equal(overpaymentTo.toLowerCase(), merchant)
  assert.deepEqual(
    { promisesItToTheBorrower: /returned to you/.test(inFull), mentionsItForTwiceTheDebt: /overpay|excess|more than the/i.test(tooMuch) },
    { promisesItToTheBorrower: false, mentionsItForTwiceTheDebt: true },
  )
})
