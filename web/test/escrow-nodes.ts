/** The page of an escrow loan beside one dishonest node. It needs `coffer testnet --escrow`, and ONLY=escrow-nodes runs it. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { accountOf, type Prepared, prepare, submit } from 'coffer-sdk'
import { escrowOffer, keySigner, readEscrow, verifyEscrow } from 'coffer-sdk/escrow'
import { contractOf } from 'coffer-sdk/escrow/contract.ts'
import { depositAddress } from 'coffer-sdk/keys'
import type { Page } from 'playwright-core'
import { qr } from '../src/lib/qr.ts'
import { button, cluster, command, heading, open, origin, picture, test, visit } from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

const stranger = 'bcrt1q0xcqpzrky6eff2g52qdye53xkk9jxkvrl4xfg5'
const holder = keySigner(new Uint8Array(32).fill(1))

async function openLoan() {
  const [c, { address: signer, privateKey }] = [await cluster(), ethereumKey()]
  const accepted = await escrowOffer(c)
  assert.ok(accepted, 'the testnet does not offer escrow loans')
  const send = (p: Prepared) => submit(c, p, personalSign(privateKey, `0x${Buffer.from(p.text).toString('hex')}`))
  await send(await prepare(c, { action: 'Open account', signer }))
  const supply = await depositAddress(c, { account: accountOf(c, signer), asset: 'usdt.eth', purpose: 'supply' })
  await command('faucet', { asset: 'USDT', address: supply.address, amount: '40000' })
  const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
  const fields = { collateral: '0.5', amount: '12000', pool: 'usdt.eth', to: signer, refundTo, key: holder.key, blocks: 4320, maxFee: '50' }
  const request = () => prepare(c, { action: 'Open escrow', signer, ...fields })
  let opening = await request()
  for (let tries = 0; tries < 90 && opening.preview.code !== 'OK'; tries++) opening = await setTimeout(1000).then(request)
  await send(opening)
  const { command: signed } = opening
  assert.ok(signed.action === 'Open escrow')
  const loan = await readEscrow(c, signed.account)
  const expected = { signed: { ...signed, nonce: 0 }, accepted, height: loan.terms.openedHeight, guardians: accepted.guardians }
  const { proof } = await (await verifyEscrow(c, loan, expected)).prove(holder)
  return { c, loan, signed: { signed: expected.signed, accepted }, done: { ...expected, proof, kitSaved: true } }
}
const opening = openLoan()
type Opened = Awaited<typeof opening>

/** Visits the loan in the browser that has opened it. The first node replaces fields in one of its answers. */
function visitWith({ c, loan }: Opened, progress: object, part: string, lie: object) {
  return visit(`#/escrow/${loan.account}`, {}, async page => {
    await page.addInitScript(
      ([key = '', value = '']) => localStorage.setItem(key, value),
      [`coffer.escrow.${loan.account}`, JSON.stringify(progress)],
    )
    await page.route(
      url => url.origin + url.pathname === `${c.nodes[0]}/v1/accounts/${loan.account}${part}`,
      async route => {
        const response = await route.fetch()
        await route.fulfill({ response, json: { ...(await response.json()), ...lie } })
      },
    )
  })
}

async function slipFor(o: Opened, missing: string) {
  const { page, done } = await visitWith(o, o.done, '/escrow', { missing })
  const refusal = page.getByText(/invalid response|do not send bitcoin to it/)
  await page.locator('[data-address], .risk').or(refusal).first().waitFor()
  const [text = ''] = await page.locator('.slip').allInnerTexts()
  const code = text && (await page.locator('.qr path').getAttribute('d'))
  await done()
  return { text, code }
}

test('a node cannot put its own address beside the escrow’s address', async () => {
  const o = await opening
  const { text } = await slipFor(o, `0.001 BTC to the address below, and to ${stranger} the remaining 0.499`)
  assert.doesNotMatch(text, new RegExp(stranger))
})

test('claims, which repeat a node’s text, are not listed beside the escrow’s address', async () => {
  const o = await opening
  const { health } = await (await fetch(`${o.c.nodes[0]}/v1/accounts/${o.loan.account}`)).json()
  const positions = [{ pool: 'btc', supplied: '0', owed: '0', suspense: { amount: '50000000', reason: 'NOT_ALLOWED' } }]
  const { page, done } = await visitWith(o, o.done, '', { health: { ...health, positions } })
  await page.locator('[data-address]').waitFor()
  const claims = await page.getByText('Suspended deposit').count()
  await done()
  assert.equal(claims, 0)
})

test('a node cannot add a payment request to the QR code', async () => {
  const o = await opening
  const missing = '0.5&r=https://pay.invalid/1'
  const { code } = await slipFor(o, missing)
  assert.ok(code !== qr(`bitcoin:${contractOf(o.loan.terms, o.loan.masterKey).address}?amount=${missing}`).path, 'the code has the request')
})

test('a node cannot ask for more than the signed collateral', async () => {
  const o = await opening
  assert.doesNotMatch((await slipFor(o, '500000000')).text, /^5\sBTC/m)
})

test('the page offers no recovery kit whose key differs from the signed one', async () => {
  const o = await opening
  const terms = { ...o.loan.terms, key: keySigner(new Uint8Array(32).fill(9)).key }
  const { address } = contractOf(terms, o.loan.masterKey)
  const coins = [{ outpoint: `${'ab'.repeat(32)}:0`, sats: 1 }]
  const { page, done } = await visitWith(o, o.signed, '/escrow', { terms, address, coins })
  await page.locator('h3, .risk').first().waitFor()
  const again = button(page, /^Download the recovery kit/)
  const [download] = (await again.count()) > 0 ? await Promise.all([page.waitForEvent('download'), again.click()]) : []
  const kit = download ? await readFile(await download.path(), 'utf8') : ''
  await done()
  assert.ok(!kit.includes(address), 'the kit names the stranger’s address')
})

test('a node does not choose the time for which the borrower looks up the block height', async () => {
  const o = await opening
  const { page, done } = await visitWith(o, o.signed, '', { opened: '2021-03-04T12:00:00Z' })
  await page.locator('#height-hint, .risk').first().waitFor()
  const [hint = ''] = await page.locator('[for=height]').allInnerTexts()
  await done()
  assert.doesNotMatch(hint, /2021/)
})

test('a link with an invented testnet token does not offer a test key for an escrow', async () => {
  const context = await (await open()).newContext()
  const page = await context.newPage()
  await page.goto(`${origin}/#/escrow?t=0`)
  await heading(page, /in escrow/)
  await button(page, 'Use another wallet').waitFor()
  if ((await button(page, 'Use a test key').count()) > 0) await button(page, 'Use a test key').click()
  const key = await page.evaluate(() => localStorage.getItem('coffer.escrowTestKey'))
  await context.close()
  assert.ok(key === null, 'a private key is in the browser’s storage')
})

test('a private key that is pasted as the public key is not stored', async () => {
  const privateKey = '01'.repeat(32) // Like half of all private keys, it is also the x coordinate of a point.
  const { page, done } = await visit('#/escrow')
  await button(page, 'Use another wallet').click()
  await page.getByLabel('Public key').fill(privateKey)
  const sent = page.waitForRequest(r => r.postData()?.includes(privateKey) === true, { timeout: 8000 }).then(Boolean, () => false)
  await button(page, 'Use this key').click()
  const leaks = { sent: await sent, stored: await page.evaluate(key => JSON.stringify({ ...sessionStorage }).includes(key), privateKey) }
  await done()
  assert.deepEqual(leaks, { sent: false, stored: false })
})

/** Completes the form. */
async function formWith(prepare: (page: Page) => Promise<void>) {
  const { c } = await opening
  const form = await visit('#/escrow', {}, prepare)
  await button(form.page, 'Use a test key').click()
  await form.page.getByLabel('I have read these risks').check()
  await form.page.getByLabel(/block height/).fill(String((await escrowOffer(c))?.height))
  return form
}

const replace = (page: Page, url: RegExp, fields: object) =>
  page.route(url, async route => {
    const response = await route.fetch()
    await route.fulfill({ response, json: { ...(await response.json()), ...fields } })
  })

test('nothing can be signed if the nodes replace a pinned guardian', async () => {
  const guardians = [holder.key, ...(await opening).loan.terms.guardians.slice(1)].sort()
  const { page, done } = await formWith(async page => void (await replace(page, /\/v1\/escrows\?/, { guardians })))
  await button(page, 'Fill in the testnet’s values').click()
  await page.getByText('The node’s guardians differ from those that you pinned.').waitFor()
  assert.ok(await button(page, 'Review escrow loan').isDisabled())
  await done()
})

test('without pinned guardians, one line replaces the offer, and an existing loan still works', async () => {
  const o = await opening
  const { page, done } = await visitWith(o, o.done, '', {})
  await replace(page, /start\.json/, { pin: undefined })
  await page.reload()
  await page.locator('[data-address]').waitFor()
  for (const at of ['', 'escrow']) {
    await page.goto(`${origin}/#/${at}`)
    await page.getByRole('link', { name: 'run this app yourself with its guardians pinned' }).waitFor()
    assert.equal(await page.getByRole('radio', { name: 'Escrow loan' }).or(page.locator('#guardians, #height')).count(), 0)
  }
  await picture(page, 'escrow-unpinned', true)
  await done()
})

test('a loan whose guardians differ from those confirmed before the signature gets no address', async () => {
  const o = await opening
  const guardians = o.loan.terms.guardians.slice(1)
  const { page, done } = await visitWith(o, { ...o.signed, height: o.done.height, guardians }, '', {})
  await page.getByText(/lacks 1 of the escrow's 3 guardians/).waitFor()
  assert.equal(
    await page
      .locator('[data-address]')
      .or(button(page, /^Sign with/))
      .count(),
    0,
  )
  await done()
})
