/** Paying from a connected wallet, and the life of a connection. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { type Ask, type Coffer, checksummed, prepare, read, submit, toUnits } from 'coffer-sdk'
import type { Page } from 'playwright-core'
import { assertAccessible, close, cluster, link, origin, picture, visit } from './browser.ts'
import { Provider } from './provider.ts'
import { personalSign } from './wallets.ts'

after(close)

const limit = { timeout: 240_000 }
const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: typeof name === 'string' }).first()
const header = (page: Page) => page.locator('header .seek').first()
const shows = (page: Page, w: Provider) => header(page).getByText(w.key.address.slice(-4)).waitFor()
const signerOf = (c: Coffer, w: Provider) => `${c.pin.chains.eth}:${checksummed(w.key.address.slice(2))}`

async function fund(w: Provider, asset: string, amount: string) {
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` }
  const body = JSON.stringify({ asset, address: w.key.address, amount })
  const answer = await fetch(`${origin}/faucet`, { method: 'POST', headers, body })
  assert.ok(answer.ok, await answer.text())
}

/** Executes a request without the page, and returns its account. */
async function execute(c: Coffer, w: Provider, ask: Ask): Promise<string> {
  const request = await prepare(c, ask)
  const signature = personalSign(w.key.privateKey, `0x${bytesToHex(utf8ToBytes(request.text))}`)
  await submit(c, request, { scheme: 'eip191', signature })
  return request.command.account
}

/** Waits until a deposit is credited, and returns the base units of each of the account's deposits before fees. */
async function credited(c: Coffer, id: string, decimals: number): Promise<bigint[]> {
  for (;;) {
    const { inflows } = await read(c, '/v1/accounts/{id}/inflows', { id })
    if (inflows.some(d => d.state === 'CREDITED')) return inflows.map(d => toUnits(d.amount, decimals) + toUnits(d.fee ?? '0', decimals))
    await pause(250)
  }
}

/** Hides all deposits from the page, as if the node had not seen them yet. Call the result to show them again. */
async function hideDeposits(page: Page) {
  let hidden = true
  await page.route('**/v1/accounts/*/inflows*', async route => {
    if (!hidden) return route.continue()
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), inflows: [], local: [] } })
  })
  return () => {
    hidden = false
  }
}

test('a USDT deposit is sent from the wallet once, and never on another network', limit, async () => {
  const c = await cluster()
  const w = new Provider('Key Wallet')
  const [account, { page, done }] = await Promise.all([
    execute(c, w, { action: 'Open account', signer: signerOf(c, w) }),
    visit('#/earn', {}, w.inject),
    fund(w, 'ETH', '1').then(() => fund(w, 'USDT', '5000.25')),
  ])
  const showDeposits = await hideDeposits(page)
  await header(page).click()
  await button(page, w.name).click()
  await shows(page, w)
  await button(page, 'Supply USDT on Ethereum').click()
  const amount = page.getByLabel('USDT to send')
  await button(page, 'Max').click()
  assert.equal(await amount.inputValue(), '5000.25')
  await amount.fill('5000.26')
  await page.getByText(/The wallet holds only 5000\.25\sUSDT/).waitFor()
  assert.ok(await button(page, /^Send 5000\.26/).isDisabled())
  await amount.fill('4,321.123456')
  const send = button(page, /^Send 4321\.123456\sUSDT on Ethereum$/)
  await picture(page, 'send')
  await assertAccessible(page)

  w.otherNetwork = '0xa4b1'
  await send.click()
  await page
    .getByRole('alert')
    .getByText(/network/)
    .waitFor()
  assert.equal(w.requested.length, 0)
  w.otherNetwork = undefined

  w.declines = true
  await send.click()
  await page
    .getByRole('alert')
    .getByText(/^Nothing was sent/)
    .waitFor()
  w.declines = false
  w.requested = []

  // Both clicks happen before the page can draw again.
  await send.click({ trial: true })
  await send.evaluate((b: HTMLElement) => [b.click(), b.click()])
  const notice = page.getByText(/You sent 4321\.123456\sUSDT on Ethereum from Key Wallet/)
  await notice.waitFor()
  await page.reload()
  await shows(page, w)
  const invitation = page.locator('[data-address]').or(amount)
  await button(page, 'Supply USDT on Ethereum').click()
  await notice.or(invitation).first().waitFor()
  assert.equal(await invitation.count(), 0, 'the page invites a second payment')
  await page.getByText(/^0x[0-9a-f]{64}$/).waitFor()
  await picture(page, 'sent')
  await assertAccessible(page)

  showDeposits()
  await button(page, 'Make another transfer').click({ timeout: 120_000 })
  await amount.waitFor()
  assert.deepEqual(await credited(c, account, 6), [4321_123456n])
  assert.equal(w.requested.length, 1)
  await done()
})

// This loan needs the liquidity that the test above supplied.
test('collateral is sent from a second wallet, and a lost answer does not invite a second payment', limit, async () => {
  const c = await cluster()
  const [owner, w] = [new Provider('Owner'), new Provider('Key Wallet')]
  const signer = signerOf(c, owner)
  const terms = { collateral: '1.5', collateralPool: 'eth', amount: '1000', pool: 'usdt.eth', to: signer, refundTo: signer }
  const [loan] = await Promise.all([execute(c, owner, { action: 'Open loan', signer, ...terms }), fund(w, 'ETH', '2')])
  const { page, done } = await visit(`#/loan/${loan}`, {}, w.inject)
  await header(page).getByText('0x').waitFor()
  const signs = await header(page).innerText()
  await button(page, 'Use a browser wallet').click()
  await button(page, w.name).click()
  await page.getByText(/Balance: 2\sETH/).waitFor()
  await page.reload()
  await page.getByText(/Balance: 2\sETH/).waitFor()
  assert.equal(await header(page).innerText(), signs)
  await picture(page, 'send-collateral')

  // The loan page removes the slip once the node has seen the deposit, so the page is kept at its present snapshot.
  await hideDeposits(page)
  await page.route(`**/v1/accounts/${loan}*`, () => undefined)
  const address = await page.locator('[data-address]').getAttribute('data-address')
  w.losesAnswer = true
  const send = button(page, /^Send [\d.]+\sETH on Ethereum$/)
  await send.click({ trial: true })
  // The quote moves with the network fee, so the amount is read at the moment of the click.
  const shown = await send.evaluate((b: HTMLElement) => {
    const amount = document.querySelector('.slip .big')?.textContent ?? ''
    b.click()
    return amount
  })
  await page.getByText(/The wallet may have sent the transfer/).waitFor()
  assert.equal(await page.locator('[data-address]').or(send).count(), 0, 'the page invites a second payment')
  const units = toUnits(/[\d.]+/.exec(shown)?.[0] ?? '', 18)
  assert.deepEqual(await credited(c, loan, 18), [units])
  assert.deepEqual(
    w.requested.map(tx => [tx.to.toLowerCase(), BigInt(tx.value ?? 0)]),
    [[address?.toLowerCase(), units]],
  )
  await done()
})

test('a connection reports a refusal, follows the account, and stays ended', limit, async () => {
  const w = new Provider('Key Wallet')
  const phone = { viewport: { width: 320, height: 640 }, userAgent: 'Mozilla/5.0 (Linux; Android 14) Mobile' }
  const { page, done } = await visit('#/earn', phone, w.inject)
  await header(page).click()
  const choice = page.getByRole('group', { name: 'Ethereum' }).getByRole('button', { name: w.name })
  await choice.locator('img').waitFor()
  const deepLink = await page.getByRole('link', { name: 'Phantom' }).getAttribute('href')
  assert.ok(deepLink?.includes(encodeURIComponent('#/earn')) && !deepLink.includes(link.split('?t=')[1] ?? ''))
  assert.match(await page.getByLabel('Network of the signing address').inputValue(), /:/)
  w.declines = true
  await choice.click()
  await page
    .getByRole('alert')
    .getByText(/^The wallet did not connect/)
    .waitFor()
  await picture(page, 'connect')
  await assertAccessible(page)
  w.declines = false
  await choice.click()
  await shows(page, w)
  for (let change = 0; change < 2; change++) {
    await w.changeAccount(page)
    await shows(page, w)
  }
  await header(page).click()
  await button(page, 'Disconnect Key Wallet on Ethereum').click()
  await header(page).getByText('Connect wallet').waitFor()
  w.trusts = true // Many wallets cannot revoke a page's access.
  await page.reload()
  await header(page).click()
  await choice.waitFor()
  await button(page, 'Test wallet, Ethereum').waitFor()
  assert.equal((await header(page).innerText()).trim(), 'Connect wallet')
  await done()
})
