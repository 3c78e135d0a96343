/**
 * An escrow loan from the form to the release, and one that is liquidated.
 * It needs `coffer testnet --escrow`, and ONLY=escrow runs it.
 */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { accountOf, type Coffer, type Prepared, prepare, submit } from 'coffer-sdk'
import { escrowOffer, keySigner, prepareEscrowLiquidation, readEscrow, verifyEscrow } from 'coffer-sdk/escrow'
import { depositAddress } from 'coffer-sdk/keys'
import type { Page } from 'playwright-core'
import { signPsbt } from '../../sdk/test/psbt-wallet.ts'
import {
  assertAccessible,
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  origin,
  picture,
  repayWithTestCoins,
  visit,
} from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

const secret = secp256k1.utils.randomSecretKey()
const walletAddress = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
/** The wallet ignores the request to use its untweaked key. */
let tweaks = false

async function uniSat(page: Page) {
  await page.exposeFunction('signPsbt', (hex: string, { toSignInputs }: { toSignInputs: { useTweakedSigner?: boolean }[] }) =>
    signPsbt(Buffer.from(hex, 'hex'), secret, tweaks || toSignInputs.some(input => input.useTweakedSigner !== false)).toString('hex'),
  )
  await page.addInitScript(
    ({ address, key }) => {
      const unisat = {
        requestAccounts: async () => [address],
        getPublicKey: async () => key,
        signPsbt: (...call: unknown[]) => Object(window).signPsbt(...call),
      }
      Object.assign(window, { unisat })
    },
    { address: walletAddress, key: bytesToHex(secp256k1.getPublicKey(secret)) },
  )
}

const lender = ethereumKey()
const signAsLender = (c: Coffer, p: Prepared) => submit(c, p, personalSign(lender.privateKey, `0x${Buffer.from(p.text).toString('hex')}`))

async function supplyLiquidity() {
  const [c, signer] = [await cluster(), lender.address]
  await signAsLender(c, await prepare(c, { action: 'Open account', signer }))
  const { address } = await depositAddress(c, { account: accountOf(c, signer), asset: 'usdt.eth', purpose: 'supply' })
  await command('faucet', { asset: 'USDT', address, amount: '40000' })
}

async function assertNoAddress(page: Page) {
  assert.equal(await page.locator('[data-address], .qr').count(), 0)
}

async function confirmFacts(page: Page, height: number) {
  await page.getByLabel('I have read these risks').check()
  await page.getByLabel(/block height/).fill(String(height))
}

async function assertOtherCollateralRevokesConsent(page: Page) {
  const consent = page.getByLabel(/those that I signed/)
  const collateral = page.locator('dt:text-is("Signed collateral") + dd')
  await consent.check()
  await page.route(/\/v1\/accounts\/\w+\/escrow/, async route => {
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), signedCollateral: '500000000' } })
  })
  await collateral.getByText(/^5\sBTC/).waitFor()
  assert.ok(!(await consent.isChecked()))
  await page.unrouteAll({ behavior: 'wait' })
  await collateral.getByText(/^0\.5\sBTC/).waitFor()
}

async function saveKit(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, /^Download the recovery kit/).click()])
  return readFile(await download.path(), 'utf8')
}

const alert = (page: Page, text: RegExp) => page.getByRole('alert').filter({ hasText: text }).waitFor()

test('a borrower opens, proves, funds, repays and releases an escrow loan', { timeout: 600_000 }, async () => {
  await supplyLiquidity()
  const { page, done } = await visit('', {}, uniSat)
  page.setDefaultTimeout(60_000)
  await page.getByRole('radio', { name: 'Escrow loan' }).click()
  await button(page, 'Use UniSat').click()
  await page.getByText(/^You use UniSat/).waitFor()
  await page.getByLabel('Amount to borrow').fill('12000')
  await page.getByText(/2 of your pinned guardians: escrow-guardian-1, /).waitFor()
  await page.getByText('Bitcoin worth $14,973').waitFor()
  const offer = await escrowOffer(await cluster())
  assert.ok(offer)
  await confirmFacts(page, offer.height + 1000)
  await page.getByText(/^Your block height is more than a day/).waitFor()
  assert.ok(await button(page, 'Review escrow loan').isDisabled())
  await confirmFacts(page, offer.height)
  await picture(page, 'escrow-open', true)
  await assertAccessible(page)
  await button(page, 'Review escrow loan').click()
  await page.getByLabel('I accept the risk of liquidation').check({ timeout: 120_000 })
  assert.match(await page.locator('main').innerText(), /^(?=.*month)(?=.*Liquidation price)/is)
  await button(page, 'Sign').click()
  await heading(page, /^The escrow is waiting for 0\.5\sBTC/)
  const path = new URL(page.url()).hash
  await button(page, 'Sign with UniSat').waitFor()
  assert.match(await page.locator('dt:text-is("Interest") + dd').innerText(), /% a year\s+fixed/)
  await picture(page, 'escrow-prove', true)
  await assertMainAction(page, /^Sign with UniSat$/)
  tweaks = true
  await button(page, 'Sign with UniSat').click()
  await alert(page, /untweaked/)
  await assertNoAddress(page)
  tweaks = false
  await button(page, 'Sign with UniSat').click()
  await button(page, 'I have saved the kit').waitFor()
  await page.reload()
  assert.ok(await button(page, 'I have saved the kit').isDisabled())
  await assertNoAddress(page)
  const kit = await saveKit(page)
  await picture(page, 'escrow-kit')
  await button(page, 'I have saved the kit').click()
  const address = await page.locator('[data-address]').getAttribute('data-address')
  assert.match(kit, new RegExp(`Escrow address: +${address}\n`))
  assert.match(kit, new RegExp(`Your wallet: +UniSat, address ${walletAddress}\n`))
  await assertMainAction(page, /^Send test coins$/)
  await picture(page, 'escrow-address')
  await button(page, 'Send test coins').click()
  await heading(page, /^You owe 12,00\d(\.\d+)?\sUSDT against 0\.5\sBTC in escrow/, 240_000)
  await assertMainAction(page, /^Repay$/)
  await page.getByText('Total at the due date').waitFor()
  await picture(page, 'escrow-active', true)
  await assertAccessible(page)
  await page.getByText('Terms and recovery kit').click()
  assert.equal(await saveKit(page), kit)
  await page.setViewportSize({ width: 390, height: 844 })
  const healthEnds = await page
    .locator('.health')
    .first()
    .evaluate(e => e.getBoundingClientRect().bottom + scrollY)
  assert.ok(healthEnds < 844, `on a phone, the health factor ends at ${healthEnds} px`)
  await page.setViewportSize({ width: 1280, height: 900 })

  // On another device, a top-up takes all steps again. This time the wallet is outside the browser.
  const other = await visit(path)
  other.page.setDefaultTimeout(60_000)
  await button(other.page, 'Add collateral').click()
  await assertOtherCollateralRevokesConsent(other.page)
  await other.page.getByLabel(/those that I signed/).check()
  await assertNoAddress(other.page)
  await confirmFacts(other.page, offer.height)
  await picture(other.page, 'escrow-confirm', true)
  await button(other.page, 'Check the terms').click()
  await button(other.page, 'Sign with another wallet').click()
  const psbt = Buffer.from((await other.page.locator('[data-psbt]').textContent()) ?? '', 'base64')
  await other.page.getByLabel('Or paste the signed PSBT').fill(psbt.toString('base64'))
  await button(other.page, 'Submit the signature').click()
  await alert(other.page, /no signature/)
  await picture(other.page, 'escrow-psbt', true)
  await other.page.getByLabel('Signed PSBT file').setInputFiles({ name: 'signed.psbt', mimeType: '', buffer: signPsbt(psbt, secret) })
  await button(other.page, 'I have saved the kit').waitFor()
  assert.equal(await saveKit(other.page), kit.replace(/^Your wallet:.*\n/m, ''))
  await button(other.page, 'I have saved the kit').click()
  assert.equal(await other.page.locator('[data-address]').getAttribute('data-address'), address)
  await other.page.goto(`${origin}/${path.replace('escrow', 'account')}`)
  await other.page.getByRole('link', { name: 'Its own page' }).waitFor()
  await assertNoAddress(other.page)
  await other.page.goto(`${origin}/#/account`)
  await other.page.locator(`a.button[href="${path}"]`).waitFor()
  await picture(other.page, 'escrow-dashboard', true)
  await other.page.goto(`${origin}/#/risk`)
  await other.page.getByText('What lenders risk through escrow loans').waitFor()
  await other.done()

  await repayWithTestCoins(page)
  await heading(page, /^Repaid\. Release your 0\.5\sBTC/, 240_000)
  await assertMainAction(page, /^Release with UniSat$/)
  await picture(page, 'escrow-release', true)
  await button(page, 'Release with UniSat').click()
  await heading(page, /^Repaid\. The loan is closed/, 240_000)
  await button(page, 'Claim USDT').click()
  await button(page, 'Review claim').click()
  // Whether the fee needs consent depends on the testnet's gas price.
  const consent = page.getByLabel(/I accept a network fee/)
  const ready = page.getByRole('button', { name: 'Sign', exact: true, disabled: false })
  await consent.or(ready).first().waitFor()
  if (await consent.isVisible()) await consent.check()
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\//)
  await done()
})

test('the page shows what a liquidation took and returned', { timeout: 600_000 }, async () => {
  const [c, signer, holder] = [await cluster(), lender.address, keySigner(secret)]
  const accepted = await escrowOffer(c)
  const loan = { collateral: '0.1', amount: '2900', pool: 'usdt.eth', to: signer, refundTo: walletAddress, key: holder.key, blocks: 4320 }
  const opening = await prepare(c, { action: 'Open escrow', signer, ...loan })
  const signed = opening.command
  assert.ok(accepted && signed.action === 'Open escrow')
  await signAsLender(c, opening)
  const { height, guardians } = accepted
  const verified = await verifyEscrow(c, await readEscrow(c, signed.account), { signed, accepted, height, guardians })
  await command('faucet', { asset: 'BTC', address: await (await verified.prove(holder)).address(() => true), amount: '0.1' })
  const { page, done } = await visit(`#/loan/${signed.account}`)
  await heading(page, /^You owe 2,90\d/, 240_000)

  await command('price', { asset: 'BTC', price: '40500' })
  await page.getByText('This loan can be liquidated now.').waitFor({ timeout: 240_000 })
  await assertMainAction(page, /^Repay 1\d{3} USDT/)
  const liquidate = () => prepareEscrowLiquidation(c, { signer, borrower: signed.account, payTo: walletAddress })
  let liquidation = await liquidate()
  for (let tries = 0; tries < 200 && liquidation.preview.code !== 'OK'; tries++) liquidation = await setTimeout(1000).then(liquidate)
  await signAsLender(c, liquidation)
  await heading(page, /^Liquidated\. The loan is closed/, 240_000)
  assert.match(await page.locator('dt:text("Back to you") + dd').innerText(), /^0\.022\d*\sBTC/)
  const text = await page.locator('main').innerText()
  assert.match(text, /sold at a bitcoin price of \$40,\d{3}.*penalty of 8%.*penalty of 0\.0057/s)
  assert.doesNotMatch(text, /repaid/i)
  await picture(page, 'escrow-liquidated', true)
  await done()
})
