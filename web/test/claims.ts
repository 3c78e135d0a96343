/** A guardian's claim page. TestClaimPageInABrowser in node/guardian serves it, and checks afterwards what was filed. */
import assert from 'node:assert/strict'
import { before } from 'node:test'
import { base58, base64 } from '@scure/base'
import { accountOf, connect, prepare, submit } from 'coffer-sdk'
import { sessionKey, sessionOf, signInSession } from 'coffer-sdk/wallets/icp-delegation.ts'
import type { Page } from 'playwright-core'
import { delegate, principalAt, serveProvider } from '../../sdk/test/icp-provider.ts'
import { assertAccessible, button, origin, picture, test, visit } from './browser.ts'

const given: Record<'node' | 'payee' | 'btc' | 'eth' | 'sol' | 'icp' | 'icpKey', string> = JSON.parse(process.env.COFFER_CLAIMS ?? '')
const sign = async (text: string) => (await fetch(`${origin}/sign`, { method: 'POST', body: text })).text()

// An identity opens its account at the page's origin. Then the node stops.
before(async () => {
  const [c, key] = [await connect({ nodes: [given.node] }), await sessionKey()]
  const session = sessionOf(await delegate('user', origin, { publicKey: base64.encode(key.der), maxTimeToLive: '3600000000000' }), key)
  const prepared = await prepare(c, { action: 'Open account', signer: principalAt('user', origin) })
  await submit(c, prepared, { scheme: 'ic-delegation', ...(await signInSession(session, prepared.text)) })
  assert.ok((await fetch(`${origin}/theft?account=${accountOf(c, principalAt('user', origin))}`, { method: 'POST' })).ok)
})

async function withWallets(page: Page) {
  await page.exposeFunction('signText', sign)
  await page.exposeFunction('signHex', (hex: string) => sign(Buffer.from(hex.slice(2), 'hex').toString()))
  await page.exposeFunction('signRaw', async (text: string) => [...base58.decode(await sign(text))])
  await page.addInitScript(({ btc, eth, sol }) => {
    const { signText, signHex, signRaw } = Object(window)
    const request = async (call: { method: string; params: string[] }) =>
      call.method === 'personal_sign' ? signHex(call.params[0]) : [eth]
    Object.assign(window, { ethereum: { request }, unisat: { requestAccounts: async () => [btc], signMessage: signText } })
    const chains = ['solana:devnet']
    const accounts = [{ address: sol, chains }]
    const signMessage = async ({ message }: { message: Uint8Array }) => [
      { signedMessage: message, signature: await signRaw(new TextDecoder().decode(message)) },
    ]
    const features = { 'standard:connect': { connect: async () => ({ accounts }) }, 'solana:signMessage': { signMessage } }
    addEventListener('wallet-standard:app-ready', e => (e as CustomEvent).detail.register({ name: 'Phantom', chains, accounts, features }))
  }, given)
}

async function review(page: Page, to = given.payee) {
  await page.getByLabel('Bitcoin address').fill(to)
  await button(page, 'Review claim').click()
}

async function file(page: Page, amounts: string[]) {
  for (const amount of amounts) {
    await review(page)
    await button(page, 'Sign and file').click()
    await page
      .locator('article', { hasText: `${amount} BTC` })
      .getByText(`Filed for payment to ${given.payee}`)
      .waitFor()
  }
}

test('browser wallets file the claims of their accounts and loans', async () => {
  const { page, done } = await visit('', {}, withWallets)
  await button(page, /UniSat/).waitFor()
  await assertAccessible(page)
  await picture(page, 'claim-wallets', true)
  for (const name of [/Browser wallet/, /Phantom/]) {
    await button(page, name).click()
    await file(page, ['0.1'])
    await button(page, 'Use another wallet').click()
  }
  await button(page, /UniSat/).click()
  await file(page, ['0.1', '0.2', '0.3'])
  await picture(page, 'claim-list')
  await button(page, 'Show more (3)').click()
  await page.locator('article').nth(22).waitFor()
  await done()
})

test('a pasted signature files a claim, also after a mistake', async () => {
  const { page, done } = await visit()
  const find = async (address: string) => {
    await page.getByLabel('enter its address').fill(address)
    await button(page, 'Find claims').click()
  }
  await find(given.payee)
  await page.getByText('controls no account or loan').waitFor()
  await button(page, 'Use another wallet').click()
  await find(given.icp)
  await review(page, given.payee.slice(0, -1))
  await page.getByText('Payout address:').waitFor()
  await review(page)
  const signature = await sign(await page.locator('pre').innerText())
  for (const pasted of [signature.slice(8), signature]) {
    await button(page, 'Sign and file').click()
    await page.getByLabel('Signature').fill(pasted)
    await page.getByLabel('Public key').fill(given.icpKey)
    await assertAccessible(page)
    await picture(page, 'claim-paste', true)
    await button(page, 'Submit').click()
    await page.getByText(pasted === signature ? 'Filed for payment' : 'signature does not match').waitFor()
  }
  await done()
})

test('Internet Identity files a claim at the origin of its account', async () => {
  const provider = await serveProvider('user')
  try {
    const { page, done } = await visit('', {}, async page => {
      await page.addInitScript(url => localStorage.setItem('coffer.identityProvider', url), provider.url)
    })
    const [popup] = await Promise.all([page.waitForEvent('popup'), button(page, /Internet Identity/).click()])
    await button(popup, 'Continue').click()
    await file(page, ['0.1'])
    await done()
  } finally {
    provider.close()
  }
})

test('only a Redeem message for the shown account and the typed address can be signed', async () => {
  const { page, done } = await visit('', {}, withWallets)
  await button(page, /Browser wallet/).click()
  await review(page)
  const text = await page.locator('pre').innerText()
  await page.getByLabel('Bitcoin address').fill(given.btc)
  assert.equal(await button(page, 'Sign and file').count(), 0)
  for (const body of [
    text.replace(given.payee, given.btc),
    text.replace(/Account: \w+/, `Account: ${'0'.repeat(32)}`),
    text.replace('Redeem\nTo', 'Link wallet\nNew wallet'),
    text.replace(given.eth, `0x${'1'.repeat(40)}`),
    `Another request\n${text}`,
    `${text}\nTo: ${given.btc}`,
  ]) {
    await page.route(/\/text\?/, route => route.fulfill({ body }))
    await review(page)
    await page.getByRole('alert').waitFor()
    assert.equal(await button(page, 'Sign and file').count(), 0, body)
  }
  await done()
})
