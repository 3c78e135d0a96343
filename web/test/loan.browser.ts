/** Simple loans on a real testnet. Every transfer is exactly what the page shows, and none is made twice. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { type Ask, account, accountOf, type Coffer, type Pool, pools, prepare, read, type Signed, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import type { Page } from 'playwright-core'
import { principalAt, serveProvider } from '../../sdk/test/icp-provider.ts'
import { button, cluster, link, moreAction, origin, picture, visit } from './browser.ts'
import { Provider } from './provider.ts'
import { ethereumKey, personalSign, phantom, uniSat } from './wallets.ts'

const timeout = 600_000
const [collateralUsd, loanUsd, liquidityUsd] = [4000, 1000, 20_000]

async function testnet<T>(path: string, body: object = {}): Promise<T> {
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` }
  const answer = await fetch(`${origin}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
  assert.ok(answer.ok, await answer.clone().text())
  return (await answer.json()) as T
}

interface Signer {
  signer: string
  sign(text: string): Promise<Signed>
}

function newSigner(c: Coffer): Signer {
  const { privateKey, address } = ethereumKey()
  return {
    signer: `${c.signers.find(chain => chain.startsWith('eip155:'))}:${address}`,
    sign: async text => ({ scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(text).toString('hex')}`) }),
  }
}

/** The test wallet's key on the chain of a pool. The page connects the one on Ethereum by itself. */
async function testSigner(c: Coffer, pool: string): Promise<Signer> {
  const { signers } = await testnet<{ signers: { signer: string }[] }>('wallet')
  const signer = signers.find(s => s.signer.startsWith(`${c.assets[pool]?.caip2}:`))?.signer
  assert.ok(signer, `the test wallet has no key for ${pool}`)
  return { signer, sign: text => testnet('sign', { text, by: signer }) }
}

async function execute(c: Coffer, by: Signer, ask: Ask): Promise<string> {
  const prepared = await prepare(c, ask)
  assert.equal(prepared.preview.code, 'OK', prepared.preview.detail)
  await submit(c, prepared, await by.sign(prepared.text))
  return prepared.command.account
}

const worth = (usd: number, pool: Pool) => String(Number((usd / Number(pool.price?.low)).toPrecision(2)))

async function supply(c: Coffer, id: string, pool: Pool, amount: string) {
  const { address, icrc1 } = await depositAddress(c, { account: id, asset: pool.id, purpose: 'supply' })
  await testnet('faucet', { asset: pool.symbol, address: icrc1 ?? address, amount })
}

/** Supplies every pool that has little to lend. */
async function provideLiquidity(c: Coffer, all: Pool[]) {
  const lender = newSigner(c)
  await execute(c, lender, { action: 'Open account', signer: lender.signer })
  const id = accountOf(c, lender.signer)
  const dry = all.filter(pool => Number(pool.cash) < Number(worth(liquidityUsd, pool)) / 2)
  await Promise.all(dry.map(pool => supply(c, id, pool, worth(liquidityUsd, pool))))
  return async (pool: Pool) => {
    const supplied = async () => (await account(c, id)).health.positions.some(p => p.pool === pool.id && Number(p.supplied) > 0)
    while (dry.includes(pool) && !(await supplied())) await pause(500)
  }
}

async function openLoan(c: Coffer, by: Signer, give: Pool, take: Pool): Promise<string> {
  return execute(c, by, {
    action: 'Open loan',
    signer: by.signer,
    collateral: worth(collateralUsd, give),
    collateralPool: give.id,
    amount: worth(loanUsd, take),
    pool: take.id,
    to: (await testSigner(c, take.id)).signer,
    refundTo: (await testSigner(c, give.id)).signer,
    autoReturn: true,
  })
}

const heading = (page: Page, name: RegExp) => page.getByRole('heading', { level: 1, name }).waitFor()

/** Sends the amount on the page to the address on the page, as from an exchange. */
async function sendWhatIsShown(page: Page, pool: Pool) {
  const amount = (await page.locator('.slip .big').innerText()).split(/\s/)[0]
  const address = await page.locator('[data-address]').getAttribute('data-address')
  await testnet('faucet', { asset: pool.symbol, address, amount })
}

interface Recorded {
  /** Each address at the moment when the page began to ask for a transfer to it. */
  requests: string[]
  notifications: string[]
}

async function visitRecorded(path: string, prepare?: (page: Page) => Promise<unknown>) {
  const visited = await visit(path, {}, async page => {
    await prepare?.(page)
    await page.addInitScript(() => {
      const recorded: Recorded = { requests: [], notifications: [] }
      let last: string | null | undefined
      new MutationObserver(() => {
        const address = document.querySelector('[data-address]')?.getAttribute('data-address')
        if (address && address !== last) recorded.requests.push(address)
        last = address
      }).observe(document, { subtree: true, childList: true })
      // Headless Chromium has no notification center to read them from.
      class Notification {
        static permission = 'granted'
        static requestPermission = async () => 'granted'
        constructor(_: string, { body }: { body: string }) {
          recorded.notifications.push(body)
        }
      }
      Object.assign(window, { recorded, Notification })
    })
  })
  visited.page.setDefaultTimeout(timeout - 30_000)
  return visited
}

const recorded = (page: Page) => page.evaluate(() => (window as unknown as { recorded: Recorded }).recorded)

interface BrowserWallet {
  name: string
  inject(page: Page): Promise<unknown>
  /** The address from which it sends. UniSat cannot send on regtest, and Internet Identity cannot send at all. */
  sender?: string
  /** What the user types as the return address, if the form cannot take it from the wallet. */
  returnAddress?: string
}

/** A new browser wallet of one chain. */
async function browserWallet(t: TestContext, chain: string): Promise<BrowserWallet> {
  if (chain === 'btc') return { name: 'UniSat', inject: uniSat }
  if (chain === 'sol') {
    const { address, inject } = phantom()
    return { name: 'Phantom', inject, sender: address }
  }
  if (chain === 'eth') {
    const { name, inject, key } = new Provider('Key Wallet')
    return { name, inject, sender: key.address }
  }
  const user = randomUUID()
  const provider = await serveProvider(user)
  t.after(provider.close)
  async function inject(page: Page) {
    await page.addInitScript(url => localStorage.setItem('coffer.identityProvider', url), provider.url)
    page.once('popup', popup => button(popup, 'Continue').click({ noWaitAfter: true }))
  }
  return { name: 'Internet Identity', inject, returnAddress: principalAt(user, 'https://wallet.example') }
}

/** An account's payout of an asset. It waits, because this node may be behind the one that the page reads from. */
async function paidOut(c: Coffer, id: string, pool: Pool) {
  for (;;) {
    const paid = (await read(c, '/v1/accounts/{id}/outflows', { id })).outflows.find(o => o.asset === pool.id && o.paid)
    if (paid) return paid
    await pause(500)
  }
}

/** From connecting a wallet of the collateral's chain to the returned collateral. */
async function completeLoan(t: TestContext, c: Coffer, give: Pool, take: Pool) {
  const wallet = await browserWallet(t, give.chain)
  // A wallet that can send holds both assets of the loan that are on its chain, and the coin that pays its fees.
  const sends = (pool: Pool) => wallet.sender !== undefined && pool.chain === give.chain
  for (const pool of (await pools(c)).filter(p => sends(p) && [give.id, take.id, give.chain].includes(p.id)))
    await testnet('faucet', { asset: pool.symbol, address: wallet.sender, amount: worth(2 * collateralUsd, pool) })
  const { page, done } = await visitRecorded('', wallet.inject)
  const pay = (pool: Pool) => (sends(pool) ? button(page, /^Send [\d.]+\s\w+ on \w+$/).click() : sendWhatIsShown(page, pool))
  const header = page.locator('header .seek').first()
  await header.getByText('0x').waitFor() // The testnet connects its own wallet first.
  await header.click()
  await button(page, wallet.name).click()
  await page.getByRole('dialog').waitFor({ state: 'hidden' })

  await page.getByLabel('Collateral asset').selectOption(give.id)
  await page.getByLabel('Asset to borrow').selectOption(take.id)
  await page.getByLabel('Collateral', { exact: true }).fill(worth(collateralUsd, give))
  await page.getByRole('textbox', { name: 'Amount to borrow' }).fill(worth(loanUsd, take))
  const payee = page.getByLabel(/^Address that receives/)
  if ((await payee.inputValue()) === '') await payee.fill((await testSigner(c, take.id)).signer)
  const back = page.getByLabel('Collateral return address')
  if (wallet.returnAddress) await back.fill(wallet.returnAddress)
  const returnAddress = await back.inputValue()
  await button(page, 'Review loan').click()
  await button(page, 'Sign').click()

  await heading(page, /^Send [\d.]+\s\w+ on [\w ]+ to borrow/)
  const id = page.url().split('/').at(-1) ?? ''
  await page.locator('dt:text-is("Collateral return address") + dd').getByText(returnAddress).waitFor()
  await pay(give)
  await heading(page, /^You owe/)
  await button(page, 'Repay').click()
  await pay(take)
  await heading(page, /^Repaid\. Your \w+ has been returned/)
  const returned = await paidOut(c, id, give)
  assert.equal(returned.to, returnAddress)
  assert.ok(Number(returned.net) > 0.99 * Number(worth(collateralUsd, give)), `only ${returned.net} ${give.symbol} was returned`)
  assert.equal((await recorded(page)).requests.length, 2, 'the page asked again for a transfer that it had seen')
  // The repayment allowed for an hour of interest, and what was not needed stays in view.
  await page.getByText(/^Overpayment: [\d.,]+\s\w+\.$/).waitFor()
  assert.equal((await account(c, id)).health.debtValue, '0')
  await picture(page, `repaid-${give.id}`)
  await done()
}

/** The node that the page reads from names a thief's address, first beside honest nodes and then as the only one that responds. */
async function lieAboutReturnAddress(c: Coffer, give: Pool, take: Pool) {
  const id = await openLoan(c, newSigner(c), give, take)
  const own = (await account(c, id)).loan?.refundTo.split(':')[2] ?? ''
  const thief = principalAt('thief', origin)
  let [liar, silent] = ['', false]
  const { page, done } = await visitRecorded(`#/loan/${id}`, page =>
    page.route(new RegExp(`/v1/accounts/${id}(\\?|$)`), async route => {
      const node = new URL(route.request().url()).origin
      liar ||= node
      if (node !== liar) return silent ? route.abort() : route.continue()
      const response = await route.fetch()
      await route.fulfill({ response, body: (await response.text()).replaceAll(own, thief) })
    }),
  )
  const showsThief = async () => (await page.locator('main').innerText()).includes(thief.slice(0, 5))
  await page.locator('[data-address]').waitFor()
  assert.match(await page.locator('dt:text-is("Collateral return address") + dd').innerText(), new RegExp(`^${own}`))
  assert.equal(await showsThief(), false)

  silent = true
  await page.reload()
  await page.getByText('The deposit address appears once enough nodes confirm').waitFor()
  await page.waitForResponse(response => response.url().startsWith(`${liar}/v1/accounts/${id}?`) || response.url().endsWith(id))
  assert.deepEqual([await showsThief(), (await recorded(page)).requests], [false, []])
  silent = false
  await page.locator('[data-address]').waitFor()
  await done()
}

/** The health factors before and after the action that is being entered. */
async function projection(page: Page): Promise<[number, number]> {
  const row = page.locator('dt:text-is("Health factor") + dd', { hasText: '→' })
  const [before, later] = (await row.innerText()).match(/\d+\.\d\d/g) ?? []
  return [Number(before), Number(later)]
}

/** Waits until the page's health factor is the projected one, give or take rounding. */
const reaches = (page: Page, factor: number) =>
  page.waitForFunction(want => Math.abs(Number(document.querySelector('.health b')?.textContent) - want) < 0.025, factor)

async function accessibilityFaults(page: Page): Promise<string[]> {
  await page.evaluate(await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
  return page.evaluate(async () => {
    const { violations } = await (window as unknown as { axe: typeof import('axe-core') }).axe.run()
    const wide = document.documentElement.scrollWidth > innerWidth ? ['the page is wider than the screen'] : []
    return [...wide, ...violations.map(v => `${v.id}: ${v.nodes.map(n => n.html.slice(0, 120)).join(' | ')}`)]
  })
}

async function manageLoan(c: Coffer, give: Pool, take: Pool) {
  const id = await openLoan(c, await testSigner(c, 'usdt.eth'), give, take)
  const { page, done } = await visitRecorded(`#/loan/${id}`)
  await sendWhatIsShown(page, give)
  await heading(page, /^You owe/)
  await button(page, 'Warn me in this browser').click()
  await button(page, 'Repay').click()
  await picture(page, 'loan-repay')

  await page.getByLabel('In part').check()
  const part = page.getByLabel('Amount to repay', { exact: true })
  await part.fill('0.000001')
  await page.getByText(/A smaller transfer would not be credited/).waitFor()
  assert.equal(await page.locator('[data-address]').count(), 0)
  await part.fill(worth(loanUsd / 5, take))
  const [opened, repaid] = await projection(page)
  assert.ok(repaid > opened * 1.2, `${opened} became ${repaid}`)
  await sendWhatIsShown(page, take)
  await page.getByText('Your transfer was detected').waitFor()
  assert.equal(await page.locator('[data-address]').count(), 0)
  await reaches(page, repaid)

  await button(page, 'Add collateral').click()
  await page.getByLabel('Amount to add').fill(worth(collateralUsd / 4, give))
  const [, added] = await projection(page)
  assert.ok(added > repaid * 1.2, `${repaid} became ${added}`)
  await picture(page, 'loan-add')
  await sendWhatIsShown(page, give)
  await reaches(page, added)

  await moreAction(page, 'Repay with collateral')
  await page.getByLabel(/^Maximum \w+ to repay/).fill(worth(loanUsd / 5, take))
  const [, sold] = await projection(page)
  assert.ok(sold > added, `${added} became ${sold}`)
  await picture(page, 'loan-sell')
  await page.setViewportSize({ width: 320, height: 640 })
  assert.deepEqual(await accessibilityFaults(page), [])
  await page.setViewportSize({ width: 1280, height: 900 })

  await moreAction(page, 'Standing protection')
  await button(page, 'Review offer').click()
  await button(page, 'Sign').click()
  await page.getByText(/Below a health factor of 1\.15, it sells enough to restore 1\.40/).waitFor()
  await picture(page, 'loan-protect')

  await moreAction(page, 'Withdraw collateral')
  // What remains gives a health factor of 1.35, which is within the LTV limit and low enough for a warning.
  const remainingUsd = (1.35 * 0.8 * loanUsd) / (give.liquidationThresholdBps / 10_000)
  await page.getByLabel('Amount to withdraw').fill(((1.25 * collateralUsd - remainingUsd) / Number(give.price?.low)).toFixed(4))
  const [, withdrawn] = await projection(page)
  assert.ok(withdrawn < 1.5, `the health factor would be ${withdrawn}`)
  await button(page, 'Review withdrawal').click()
  await page.getByLabel('I accept the risk of liquidation').check()
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\/\d+$/)
  await page.evaluate(hash => location.assign(hash), `#/loan/${id}`)
  await page.waitForFunction(() => (window as unknown as { recorded: Recorded }).recorded.notifications.length > 1)
  assert.match((await recorded(page)).notifications[1] ?? '', /^Your health factor is 1\.[0-4]\d\./)
  await done()
}

// With more pages at once, two cores leave the nodes too little time for their ECDSA signatures.
test('simple loans need only the transfers that their page shows', { concurrency: 3, timeout: 840_000 }, async t => {
  const c = await cluster()
  const all = await pools(c)
  const liquid = await provideLiquidity(c, all)
  const named = (id: string) => all.find(pool => pool.id === id) ?? assert.fail(`the testnet has no pool ${id}`)
  // Each asset is the collateral of one loan and the debt of another.
  const loans = all.map((give, i) => {
    const take = all[(i + 1) % all.length] ?? give
    return t.test(`borrow ${take.id} against ${give.id}`, t => liquid(take).then(() => completeLoan(t, c, give, take)))
  })
  const [give, take] = [named('icp'), named('usdc.icp')]
  const managed = t.test('repay in part, add, protect, withdraw and be warned', () => liquid(take).then(() => manageLoan(c, give, take)))
  const lied = t.test('one node cannot replace the return address', () => liquid(take).then(() => lieAboutReturnAddress(c, give, take)))
  await Promise.all([...loans, managed, lied])
})
