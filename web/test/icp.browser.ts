/** Internet Identity from connecting to withdrawal. The provider is a stand-in on loopback, and the testnet's ledger verifies its signatures. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { principalAt, serveProvider } from '../../sdk/test/icp-provider.ts'
import { origin, visit } from './browser.ts'

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).first()
const heading = (page: Page, name: RegExp) => page.getByRole('heading', { level: 1, name }).waitFor({ timeout: 120_000 })
const openDialog = (page: Page) => page.locator('header .seek').first().click({ timeout: 60_000 })

async function openProvider(page: Page): Promise<Page> {
  const [popup] = await Promise.all([page.waitForEvent('popup'), button(page, 'Internet Identity').click()])
  return popup
}

/** How many session keys the browser holds. */
const sessions = (page: Page) =>
  page.evaluate(
    () =>
      new Promise<number>(resolve => {
        const opening = indexedDB.open('coffer.identity')
        opening.onsuccess = () => {
          const count = opening.result.transaction('sessions').objectStore('sessions').count()
          count.onsuccess = () => resolve(count.result)
        }
      }),
  )

test('an Internet Identity opens an account, survives a reload, withdraws and signs out', { timeout: 240_000 }, async t => {
  const user = randomUUID()
  const principal = principalAt(user, origin)
  const provider = await serveProvider(user)
  t.after(provider.close)
  const { page, done } = await visit('#/earn', {}, async page => {
    await page.addInitScript(url => localStorage.setItem('coffer.identityProvider', url), provider.url)
  })
  const connected = page.locator('header .seek', { hasText: principal.slice(0, 5) })

  await openDialog(page)
  await page.getByText(`This one exists only at ${origin}`).waitFor()
  await (await openProvider(page)).close()
  await page.getByRole('dialog').getByRole('alert').waitFor()
  await button(await openProvider(page), 'Continue').click()
  await connected.waitFor()

  await button(page, 'Supply ICP on the Internet Computer').click()
  await button(page, 'Open an account').click()
  await page.locator('pre.text', { hasText: `Signer: icp:test:${principal}` }).waitFor({ state: 'attached' })
  await button(page, 'Sign').click()
  await page.waitForURL(url => !url.hash.startsWith('#/sign'))
  await button(page, 'Supply ICP on the Internet Computer').click()
  await button(page, 'Send test coins').click()
  await heading(page, /ICP is earning/)

  await page.reload()
  await connected.waitFor()
  await page.goto(`${origin}/#/account`)
  await page.getByRole('row', { name: 'ICP on the Internet Computer' }).getByRole('button', { name: 'Withdraw' }).click()
  await page.getByLabel('Amount to withdraw').fill('5')
  const payee = page.getByLabel('Your address on the Internet Computer')
  assert.equal(await payee.inputValue(), '', "the form must not suggest the identity's own principal")

  // Coins at the identity's own principal would be out of its user's reach.
  await payee.fill(principal)
  await button(page, 'Review withdrawal').click()
  await button(page, 'Sign').click()
  await page.getByText(/no wallet can spend coins at this Internet Identity principal/i).waitFor()
  await page.goto(`${origin}/#/account`)
  await page.reload()
  await page.getByRole('row', { name: 'ICP on the Internet Computer' }).getByRole('button', { name: 'Withdraw' }).click()
  await page.getByLabel('Amount to withdraw').fill('5')
  await payee.fill(principalAt(user, 'https://wallet.example'))
  await button(page, 'Review withdrawal').click()
  await button(page, 'Sign').click()
  await heading(page, /ICP on the Internet Computer: Paid/)

  assert.equal(await sessions(page), 1)
  await openDialog(page)
  await page.getByRole('button', { name: /^Disconnect Internet Identity/ }).click()
  while ((await sessions(page)) > 0) await page.waitForTimeout(50)
  await connected.waitFor({ state: 'detached' })
  await done()
})
