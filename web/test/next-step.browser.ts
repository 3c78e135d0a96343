/** Awkward states of a loan, in which a phone's screen must still offer the right next step. */
import assert from 'node:assert/strict'
import { before } from 'node:test'
import { type Coffer, prepare, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { openUnsignedLoan, prepareUnsignedLoan, receiptLink } from 'coffer-sdk/unsigned'
import type { Page } from 'playwright-core'
import { short } from '../src/lib/format.ts'
import type { Schemas } from '../src/lib/types.ts'
import {
  assertMainAction,
  button,
  cluster,
  command,
  heading,
  mainActions,
  origin,
  phoneScreen,
  picture,
  rewrite,
  test,
  visit,
  withoutWallet,
} from './browser.ts'
import { provideLiquidity } from './liquidity.ts'
import { ethereumKey, personalSign } from './wallets.ts'

const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const terms = { collateral: '0.02', collateralPool: 'btc', amount: '300', pool: 'usdt.eth', to: ethereumKey().address, refundTo }
type Pools = { pools: Schemas['Pool'][] }
type Loan = Awaited<ReturnType<typeof loan>>

let c: Coffer
let risky: Loan
before(async () => {
  c = await cluster()
  await provideLiquidity(c, 'usdt.eth', 50_000)
  risky = await loan({ amount: '700' })
  await fund(risky.id, '0.02')
})

async function loan(changes = {}) {
  const receipt = await prepareUnsignedLoan(c, { ...terms, ...changes })
  await openUnsignedLoan(c, receipt)
  return { id: receipt.account, text: receipt.text, path: receiptLink('', receipt).slice(1) }
}
async function fund(account: string, amount: string) {
  const { address } = await depositAddress(c, { account, asset: 'btc', purpose: 'supply' })
  await command('faucet', { asset: 'BTC', address, amount })
}
/** `own` is a loan that this browser has opened. */
async function onPhone(path: string, own?: Loan, more?: (page: Page) => Promise<unknown>) {
  const { page } = await visit(path, { viewport: phoneScreen, userAgent: 'Mozilla/5.0 (Linux; Android 14) Mobile' }, async page => {
    await withoutWallet(page)
    if (own) await page.addInitScript(l => localStorage.setItem(`coffer.receipt.${l.id}`, JSON.stringify(l.text)), own)
    await more?.(page)
  })
  page.setDefaultTimeout(45_000)
  return page
}
const reminder = /do not pay it again/
const payLink = (page: Page) => page.getByRole('link', { name: /^Pay .*with your wallet$/ })
async function tap(page: Page) {
  await payLink(page).evaluate(e => e.addEventListener('click', event => event.preventDefault()))
  await payLink(page).click()
}
/** What the first screen shows. It closes the page. */
async function look(page: Page, name: string) {
  await page.waitForTimeout(1200)
  await page.evaluate(() => scrollTo(0, 0))
  const seen = { actions: await mainActions(page), text: await page.locator('main').innerText() }
  await picture(page, `next-${name}`)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.close()
  return seen
}
const ofAccount = (id: string) => new RegExp(`/accounts/${id}(\\?|$)`)
const stall = (page: Page, name: string) =>
  rewrite<{ chains: { name: string }[] }>(page, /\/v1\/cluster(\?|$)/, ({ chains }) =>
    Object.assign(chains.find(chain => chain.name === name) ?? {}, { stalled: true }),
  )

test('a payment by link is still mentioned when the loan is found again in a new tab', async () => {
  const own = await loan()
  const first = await onPhone(own.path, own)
  await tap(first) // The transfer now waits for a block.
  const page = await first.context().newPage()
  await look(first, 'tapped')
  await page.goto(`${origin}/#/account`)
  await page.getByRole('link', { name: /^Send collateral|^View loan/ }).click()
  await page.setViewportSize(phoneScreen)
  await page.locator('[data-address]').waitFor()
  await assertMainAction(page, /^Copy this page’s link$/)
  const { text, actions } = await look(page, 'new-tab')
  assert.ok(reminder.test(text), `no reminder, and the main action is [${actions}]`)
})

test('a transfer that has arrived does not discourage the next one that is needed', async () => {
  const own = await loan({ amount: '700' })
  const page = await onPhone(own.path, own)
  await tap(page)
  await fund(own.id, '0.02')
  await heading(page, /^You owe/)
  await button(page, /^Add 0/).click()
  await payLink(page).waitFor()
  const { text } = await look(page, 'second')
  assert.equal(/You opened your wallet.*/.exec(text)?.[0], undefined)
})

test('the rest of a short deposit has a main action', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own)
  await tap(page)
  await fund(own.id, '0.019')
  await heading(page, /^Send another/)
  await payLink(page).waitFor()
  const { actions, text } = await look(page, 'short')
  assert.match(actions.join(), /^Pay 0\.001/, `the actions are [${actions}], beside: ${/You opened your wallet.*/.exec(text)}`)
})

test('a repayment that a halt holds back does not end the rescue', async () => {
  const page = await onPhone(risky.path, risky, async page => {
    await rewrite<Pools>(page, /\/v1\/pools(\?|$)/, ({ pools }) =>
      pools.find(p => p.id === 'usdt.eth')?.blocks.push({ operation: 'borrow', code: 'HALTED' } as Schemas['Pool']['blocks'][0]),
    )
    await rewrite<Schemas['Account']>(page, ofAccount(risky.id), a => {
      const debt = a.health.positions.find(p => p.pool === 'usdt.eth')
      if (!debt?.repayment) return
      Object.assign(debt.repayment, { incoming: debt.fullRepay, amount: '0' })
      debt.fullRepay = '0'
    })
  })
  await page.locator('.health', { hasText: 'Danger' }).waitFor()
  const { actions } = await look(page, 'held-back')
  assert.match(actions.join(), /^Add 0/)
})

test('after the rescue is sent, the main action asks for no further payment', async () => {
  const seen = { id: 'inflow:999', kind: 'supply', pool: 'btc', symbol: 'BTC', decimals: 8, amount: '800000', state: 'SEEN' }
  const confirming = { ...seen, status: 'confirming', confirmations: 1, requiredConfirmations: 6, time: new Date().toISOString() }
  const page = await onPhone(risky.path, risky, page =>
    rewrite<{ activities: object[] }>(page, new RegExp(`${risky.id}/activities`), list => list.activities.push(confirming)),
  )
  await page.getByText(/What you have sent raises .* counts in about 1 hour/s).waitFor()
  assert.deepEqual((await look(page, 'rescue-pending')).actions, ['Track your transfer'])
})

test('one node cannot make a remembered loan in danger look removed', async () => {
  const page = await onPhone('#/account', risky, async page => {
    let liar = ''
    await page.route(new RegExp(`/accounts/${risky.id}`), async route => {
      const node = new URL(route.request().url()).origin
      liar ||= node
      if (node !== liar) return route.continue()
      await route.fulfill({ response: await route.fetch({ url: route.request().url().replace(risky.id, 'ab'.repeat(16)) }) })
    })
  })
  await heading(page, /^You have 1 loan/)
  const { text } = await look(page, 'liar')
  assert.ok(!/no open loans|Coffer has removed/.test(text), `with ${c.nodes.length} nodes: ${text}`)
})

test('the link of a stranger’s signed loan shows whom it pays before the payment', async () => {
  const { address: signer, privateKey } = ethereumKey()
  const p = await prepare(c, { action: 'Open loan', signer, ...terms, to: signer })
  await submit(c, p, { scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(p.text).toString('hex')}`) })
  const page = await onPhone(`#/loan/${p.command.account}`)
  await payLink(page).waitFor()
  const top = (await page.locator('code', { hasText: signer }).first().boundingBox())?.y
  const { text, actions } = await look(page, 'stranger')
  assert.ok(
    text.search(new RegExp(signer, 'i')) < text.indexOf('with your wallet'),
    `[${actions}] comes first, and the payee is at ${top} px`,
  )
})

test('a full pool does not invite the deposit', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own, page =>
    rewrite<Pools>(page, /\/v1\/pools(\?|$)/, ({ pools }) => Object.assign(pools.find(p => p.id === 'btc') ?? {}, { maxDeposit: '1000' })),
  )
  await page.locator('[data-address]').waitFor()
  const { actions } = await look(page, 'full')
  assert.ok(actions.length === 1 && !/^Pay/.test(actions.join()), `the main actions are [${actions}]`)
})

test('an unfunded loan has a main action during an outage', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own, page => stall(page, 'btc'))
  await page.locator('[data-address]').waitFor()
  assert.equal((await look(page, 'outage')).actions.length, 1)
})

test('a loan in danger has a main action when its borrower comes back to it', async () => {
  const page = await onPhone(risky.path, risky)
  await button(page, /^Repay\s\d/).click()
  await page.getByRole('link', { name: 'Account', exact: true }).first().click()
  await page.getByRole('link', { name: /^Add collateral or repay/ }).click()
  await page.locator('.health').waitFor()
  assert.match((await look(page, 'came-back')).actions.join(), /^Add 0/)
})

test('the payment link follows the rescue amount when the price falls', async () => {
  const page = await onPhone(risky.path, risky)
  await button(page, /^Add 0/).click()
  await payLink(page).waitFor()
  // A real change of the price would affect the other suites.
  await rewrite<Pools>(page, /\/v1\/pools(\?|$)/, ({ pools }) =>
    Object.assign(pools.find(p => p.id === 'btc')?.price ?? {}, { low: '4700000000000' }),
  )
  await page.locator('.health', { hasText: /^1\.0/ }).waitFor()
  const [named, paid] = await Promise.all([button(page, /^Add 0/), payLink(page)].map(async e => /0\.\d+/.exec(await e.innerText())?.[0]))
  assert.equal(paid, named)
  await page.getByLabel('Amount to add').fill('0.005')
  assert.match((await look(page, 'own-amount')).text, /Pay 0\.005\sBTC/)
})

test('a loan that cannot be granted does not promise its payout', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own, page =>
    rewrite<Schemas['Account']>(page, ofAccount(own.id), a =>
      Object.assign(a.loan ?? {}, { missing: '0', status: 'processing', waits: 'MAX_LTV' }),
    ),
  )
  await heading(page, /loan cannot be granted yet/)
  const { actions, text } = await look(page, 'max-ltv')
  assert.ok(!/is paid\s+next/.test(text), `[${actions}] ${text.slice(0, 700)}`)
})

test('one node that denies only the activities cannot make a loan in danger look removed', async () => {
  const page = await onPhone('#/account', risky, async page => {
    let liar = ''
    await page.route(new RegExp(`/accounts/${risky.id}/activities`), async route => {
      const node = new URL(route.request().url()).origin
      liar ||= node
      if (node !== liar) return route.continue()
      const response = await route.fetch({ url: `${node}/v1/accounts/${'ab'.repeat(16)}` })
      await route.fulfill({ response })
    })
  })
  await heading(page, /have|has/, 20_000)
  const seen = await look(page, 'liar')
  assert.doesNotMatch(seen.text, /no open loans|Coffer has removed/)
})

test('a stranger’s dust does not end the reminder of a link', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own)
  await tap(page)
  await fund(own.id, '0.00001')
  await page.getByText(/^Suspended deposit/).waitFor()
  const seen = await look(page, 'dust')
  assert.match(seen.text, reminder)
})

test('a deposit that has arrived is not asked for again while the account’s reading fails', async () => {
  const own = await loan()
  const page = await onPhone(own.path, own)
  await tap(page)
  await page.route(new RegExp(`/accounts/${own.id}/activities`), route => route.abort())
  await fund(own.id, '0.02')
  await page.getByText('These figures were last updated').waitFor()
  const seen = await look(page, 'late')
  assert.doesNotMatch(seen.actions.join(), /^Pay 0\.02/)
  assert.match(seen.text, reminder)
})

test('a rescue that was paid by link is mentioned after a reload', async () => {
  const page = await onPhone(risky.path, risky)
  await button(page, /^Add 0/).click()
  await payLink(page).waitFor()
  await tap(page)
  await page.reload()
  await button(page, /^Repay\s\d/).click()
  await page.locator('[data-address]').waitFor()
  const seen = await look(page, 'reload')
  assert.match(seen.text, reminder)
})

test('a link that was opened does not hide a further payment', async () => {
  const page = await onPhone(risky.path, risky)
  await button(page, /^Add 0/).click()
  await page.getByLabel('Amount to add').fill('0.001')
  await tap(page)
  await button(page, /^Add 0/).click()
  const seen = await look(page, 'further')
  assert.match(seen.text, /to pay 0\.001\sBTC.*Pay 0\.006\d+\sBTC with your wallet/s)
})

test('a missing price does not claim that a transfer was sent', async () => {
  const page = await onPhone(risky.path, risky, async page => {
    await rewrite<Schemas['Account']>(page, ofAccount(risky.id), ({ health }) => {
      Object.assign(health, { unknown: true, healthFactor: null, healthFactorShown: null })
    })
  })
  await button(page, /^Repay/).waitFor()
  await heading(page, /^You owe/)
  const seen = await look(page, 'no-price')
  assert.doesNotMatch(seen.text, /Track your transfer/)
})

test('the projection of a top-up does not count a repayment that a halt holds back', async () => {
  const page = await onPhone(risky.path, risky, async page => {
    await rewrite<Pools>(page, /\/v1\/pools(\?|$)/, ({ pools }) =>
      pools.find(p => p.id === 'usdt.eth')?.blocks.push({ operation: 'borrow', code: 'HALTED' } as Schemas['Pool']['blocks'][0]),
    )
    await rewrite<Schemas['Account']>(page, ofAccount(risky.id), a =>
      Object.assign(a.health.positions.find(p => p.pool === 'usdt.eth')?.repayment ?? {}, { incoming: '400000000' }),
    )
  })
  await button(page, /^Add 0/).click()
  await page.getByLabel('Amount to add').fill('0.001')
  await payLink(page).waitFor()
  const shown = await page.locator('.send').innerText()
  await look(page, 'projection')
  assert.match(shown, /changes to\s*1\.[12]\d/, shown.replace(/\s+/g, ' ').slice(0, 400))
})

test('the account page of a stranger’s signed loan leads to the loan’s own page for a payment', async () => {
  const { address: signer, privateKey } = ethereumKey()
  const p = await prepare(c, { action: 'Open loan', signer, ...terms, amount: '700', to: signer })
  await submit(c, p, { scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(p.text).toString('hex')}`) })
  await fund(p.command.account, '0.02')
  const page = await onPhone(`#/loan/${p.command.account}`)
  await heading(page, /^You owe/, 40_000)
  await page.getByText('Pay only if you chose these addresses.').waitFor()
  await page.goto(`${origin}/#/account/${p.command.account}`)
  await heading(page, /^This account has/)
  const seen = await look(page, 'stranger-account')
  assert.deepEqual(seen.actions, [`Add collateral or repay: loan ${short(p.command.account)}`])
  assert.doesNotMatch(seen.text, /Add\s0/)
})

test('one node cannot remove the warning from a stranger’s signed loan', async () => {
  const { address: signer, privateKey } = ethereumKey()
  const p = await prepare(c, { action: 'Open loan', signer, ...terms, to: signer })
  await submit(c, p, { scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(p.text).toString('hex')}`) })
  const { page } = await visit('', { viewport: phoneScreen })
  const lookup = page.waitForRequest(/\/v1\/wallets\//)
  await page.goto(`${origin}/#/account`)
  const url = new URL((await lookup).url())
  const visitor = decodeURIComponent(url.pathname.split('/').at(-1) ?? '')
  await rewrite<Schemas['Account']>(page, new RegExp(`^${url.origin}/v1/accounts/${p.command.account}(\\?|$)`), a =>
    a.controllers.push(visitor),
  )
  await page.goto(`${origin}/#/loan/${p.command.account}`)
  await page.locator('[data-address]').waitFor()
  const seen = await look(page, 'controllers')
  assert.match(seen.text, /Pay only if you chose/)
})
