import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { type Ask, accountOf, type Coffer, prepare, read, submit, watch } from 'coffer-sdk'
import type { Page, Route } from 'playwright-core'
import { assertMainAction, button, cluster, command, heading, origin, picture, repayWithTestCoins, test, visit } from './browser.ts'
import { ethereumKey, personalSign, wallets } from './wallets.ts'
// The journey runs first, and supplies the USDT that the next test borrows.
import './journey.ts'

test('the form says what would be accepted, and a loan needs no mouse', async () => {
  const { page, done } = await visit()
  const get = page.getByLabel('Amount to borrow', { exact: true }).first()
  await get.fill('10,000', { timeout: 60_000 })
  await page.locator('#why').getByText('The comma in 10,000 is ambiguous').waitFor()
  assert.ok(await button(page, 'Review loan').isDisabled())
  // The form must survive every prefix of an amount, including the empty and the ambiguous ones.
  const collateral = page.getByLabel('Collateral', { exact: true })
  await get.fill('10,000.50')
  await collateral.clear()
  await collateral.pressSequentially('1,000.5')
  for (const value of ['$10,000.50', '$50,025,000.00']) await page.getByText(value, { exact: true }).waitFor()
  await collateral.fill('0.5')
  await picture(page, 'borrow')
  await get.fill('19000')
  await page.getByText(/allows at most 18,750\sUSDT/).waitFor()
  await button(page, /^Use 18,750$/).press('Enter')
  assert.equal(await get.inputValue(), '18750')
  await get.fill('15000')
  await page.getByText('Repayment options').press('Enter')
  await page.getByLabel('Return my BTC automatically after I repay').press('Space')
  await press(page, 'Review loan')
  await heading(page, /^Review and sign: borrow 15000 USDT on Ethereum against 0\.5 BTC on Bitcoin/)
  await page.getByLabel('I accept the risk of liquidation').press('Space')
  await press(page, 'Sign')
  await heading(page, /^Send 0\.5 BTC on Bitcoin to borrow 15,000 USDT/)
  await page.getByText('More terms').press('Enter')
  await page.getByText('$25,000.00', { exact: true }).waitFor() // what the collateral will be worth
  await reach(page, 'Send test coins')
  await page.waitForTimeout(6000)
  assert.equal(await focused(page), 'Send test coins', 'new numbers took the focus away')
  await page.keyboard.press('Enter')
  await heading(page, /^You owe 15,000(\.\d+)? USDT/, 240_000)
  // This loan has no automatic return, so its owner signs again.
  await repayWithTestCoins(page)
  await heading(page, /^Repaid\. You can withdraw your 0\.5/)
  await assertMainAction(page, /^Withdraw BTC$/)
  await button(page, 'Withdraw BTC').click()
  await heading(page, /^Review and sign: withdraw your BTC/)
  assert.match(await page.locator('pre.text').innerText(), /\nAction: Withdraw\nAmount: max BTC\n/)
  await button(page, 'Sign').click()
  await heading(page, /BTC on Bitcoin: Paid/)
  await done()
})

const focused = (page: Page) => page.evaluate(() => document.activeElement?.textContent?.trim().slice(0, 60))

async function press(page: Page, name: string) {
  await button(page, name).waitFor()
  while (await button(page, name).isDisabled()) await page.waitForTimeout(200) // Tab skips disabled buttons.
  await reach(page, name)
  await page.keyboard.press('Enter')
}

/** Moves the focus to a button with the Tab key. */
async function reach(page: Page, name: string) {
  await button(page, name).waitFor()
  for (let i = 0; i < 80; i++) {
    await page.keyboard.press('Tab')
    if ((await focused(page)) === name) return
  }
  assert.fail(`Tab does not lead to ${name}`)
}

/** Connects another of the dialog's wallets as the signer. */
async function connect(page: Page, name: string) {
  await page.locator('header .seek').first().click({ timeout: 30_000 })
  await button(page, name).click()
}

/** Opens a coin's deposit panel on the Earn page, and first opens an account if there is none. */
async function deposit(page: Page, coin: string) {
  await button(page, `Supply ${coin}`).click({ timeout: 60_000 })
  const sends = button(page, 'Send test coins')
  const opens = button(page, 'Open an account')
  await sends.or(opens).waitFor()
  if (!(await opens.isVisible())) return
  await opens.click()
  await button(page, 'Sign').click({ timeout: 20_000 })
  await button(page, `Supply ${coin}`).click({ timeout: 20_000 })
}

/** Borrows or withdraws from the connected account, and waits for the payout's page. */
async function payOut(page: Page, what: 'Borrow' | 'Withdraw', coin: string, much: string): Promise<string> {
  await page.goto(`${origin}/#/${what === 'Borrow' ? 'supply-loan' : 'account'}`)
  if (what === 'Borrow') await page.getByLabel('Asset to borrow').selectOption({ label: coin }, { timeout: 60_000 })
  else await page.getByRole('row', { name: coin }).getByRole('button', { name: what }).click({ timeout: 60_000 })
  // A deposit of bitcoin counts as collateral only once it is final.
  await page.getByText(/^Available: (?!0$)/).waitFor({ timeout: 60_000 })
  await page.getByLabel(`Amount to ${what.toLowerCase()}`).fill(much)
  await button(page, what === 'Borrow' ? 'Review loan' : 'Review withdrawal').click()
  await button(page, 'Sign').click({ timeout: 20_000 })
  await page.waitForURL(/#\/payout\/\d+$/)
  return page.url()
}

test('who lends opens an account, sees his coins earn, and takes them out', async () => {
  const { page, done } = await visit('#/earn')
  await deposit(page, 'USDT on Ethereum')
  await page.getByText(/A network fee of about [\d.]+\sUSDT is deducted/).waitFor()
  await button(page, 'Send test coins').click()
  await heading(page, /^Your 9,99\d(\.\d+)? USDT is earning (?!0\.00|<)/)
  await button(page, 'Close').click()
  await picture(page, 'earn')
  await payOut(page, 'Withdraw', 'USDT on Ethereum', '500')
  await heading(page, /USDT on Ethereum: Paid/)
  await done()
})

/** It starts with the first test and uses its own wallets, because waiting for the chains takes long. */
const everyCoin = (async () => {
  const lender = await visit('#/earn')
  await connect(lender.page, 'Test wallet, Solana')
  const offers = lender.page.getByRole('button', { name: /^Supply .* on / })
  await offers.first().waitFor()
  const coins = (await offers.evaluateAll(all => all.map(b => b.getAttribute('aria-label') ?? ''))).map(name => name.replace('Supply ', ''))
  assert.equal(coins.length, Object.keys((await cluster()).grammar.pools).length)
  for (const coin of coins) {
    await deposit(lender.page, coin)
    await button(lender.page, 'Send test coins').click()
    await lender.page.getByText(/^Sent\./).waitFor()
    await button(lender.page, 'Close').click()
  }
  for (const coin of coins) await button(lender.page, `Withdraw ${coin}`).waitFor({ timeout: 120_000 })

  const borrower = await visit('#/earn')
  await connect(borrower.page, 'Test wallet, the Internet Computer')
  await deposit(borrower.page, 'BTC on Bitcoin')
  await button(borrower.page, 'Send test coins').click()
  const paid: [page: Page, at: string, said: RegExp][] = []
  const further = [
    ['USDT on Ethereum', 'USDT', '2000'], // The lender of the previous test earns interest on this loan.
    ['SOL on Solana', 'SOL', '5'],
    ['USDC on Solana', 'USDC', '500'],
    ['ICP on the Internet Computer', 'ICP', '100'],
  ] as const
  for (const [coin, name, much] of further) {
    const said = new RegExp(`${coin}: Paid`)
    paid.push([borrower.page, await payOut(borrower.page, 'Borrow', name, much), said])
    paid.push([lender.page, await payOut(lender.page, 'Withdraw', coin, much), said])
  }
  for (const [page, at, said] of paid) {
    await page.goto(at)
    await heading(page, said)
  }
  await borrower.done()
  await lender.done()
})()
everyCoin.catch(() => undefined) // Its test reports the error.
test('every listed coin is deposited, all at once, and those of all chains are borrowed and withdrawn', () => everyCoin)

test('an operator sees within two seconds that a node is gone, and the next payout is still paid', async () => {
  const { page, done } = await visit('#/status')
  await heading(page, /^All 4 nodes are online\. Payouts are running\.$/)
  await page.getByText(/^1 node\s*can go offline/).waitFor()
  await page.getByLabel('Node', { exact: true }).selectOption('node-4')
  await button(page, 'Stop').click()
  await page.getByText('Stop node-4: done').waitFor({ timeout: 30_000 })
  const since = Date.now()
  await heading(page, /^node-4 is offline\. Payouts are running\. One more failure would stop them/, 10_000)
  assert.ok(Date.now() - since < 2000, `it took ${Date.now() - since} ms`)
  await picture(page, 'committee')
  const other = await visit()
  await payOut(other.page, 'Withdraw', 'USDT on Ethereum', '100')
  await heading(other.page, /USDT on Ethereum: Paid/)
  await other.done()
  await button(page, 'Start').click()
  await heading(page, /^All 4 nodes are online/)
  await done()
})

/** Kills a node, and restarts it after `then` has finished. */
async function without(node: string, then: () => Promise<void>) {
  await command('stop', { node, kill: true })
  try {
    await then()
  } finally {
    await command('start', { node })
  }
  // A restarted node answers before it has replayed its log, and the next test may ask every node.
  const c = await cluster()
  for (const url of c.nodes)
    while (!(await read({ ...c, nodes: [url] }, '/v1/status').catch(error => (error.retryable ? undefined : Promise.reject(error)))))
      await pause(200)
}

/** Returns a node's view of a payout while members other than `absent` sign it, or nothing once it is paid. */
async function whileSigned(c: Coffer, id: number, absent = '') {
  const ask = async (url: string) => (await fetch(`${url}/v1/outflows/${id}`)).json()
  for (;;) {
    const answers = await Promise.all(c.nodes.map(url => ask(url).catch(() => undefined)))
    const signer = answers.find(o => o?.local?.running[0]?.parties.includes(absent) === false)
    if (signer || answers.some(o => o?.paid)) return signer?.local as { running: { parties: string[] }[] } | undefined
    await pause(100)
  }
}

/** Makes a payout and kills one of its signers. It returns nothing if the signature was complete before that. */
async function killSigner(c: Coffer, page: Page) {
  // Killing the leader would add the delay of an election.
  const { leader } = await read(c, '/v1/status')
  const id = Number((await payOut(page, 'Withdraw', 'USDT on Ethereum', '100')).split('/').at(-1))
  const first = await whileSigned(c, id)
  const node = first?.running[0]?.parties.find(name => name !== leader)
  if (!first || !node) return undefined
  let second: typeof first | undefined
  await without(node, async () => {
    second = await whileSigned(c, id, node)
    await heading(page, /USDT on Ethereum: Paid/)
  })
  await page.goto(`${origin}/#/committee`)
  await heading(page, /^All 4 nodes are online/)
  return second && { id, node, first, second }
}

test('a member that dies while it signs is named, and the payout arrives', async () => {
  const c = await cluster()
  const payer = await visit()
  let killed: Awaited<ReturnType<typeof killSigner>>
  for (let tries = 0; tries < 8 && !killed; tries++) killed = await killSigner(c, payer.page)
  assert.ok(killed, 'eight payouts were signed before a signer was dead')
  await payer.done()

  // A session can be shorter than the time between two readings of a page, so each is replayed until the page shows it.
  const { id, node, first, second } = killed
  let local = first
  const { page, done } = await visit(`#/payout/${id}`, {}, async page => {
    await page.route(
      url => url.pathname === `/v1/outflows/${id}`,
      async route => {
        const response = await route.fetch()
        await route.fulfill({ response, json: { ...(await response.json()), state: 'PLANNED', paid: false, local } })
      },
    )
  })
  await heading(page, new RegExp(`Being signed by .*${node}`))
  local = second
  await page.getByText(`Signing restarted without ${node}`).waitFor()
  await done()
})

test('where the node of a stream dies, another goes on, and no event is lost or doubled', async () => {
  const c = await cluster()
  const { privateKey, address } = ethereumKey()
  const signer = `${c.signers.find(chain => chain.startsWith('eip155:'))}:${address}`
  const id = accountOf(c, signer)
  const ask = async (on: Coffer, what: Ask) => {
    const p = await prepare(on, what)
    const hex = `0x${Buffer.from(utf8ToBytes(p.text)).toString('hex')}`
    return submit(on, p, { scheme: 'eip191', signature: personalSign(privateKey, hex) })
  }
  const first = (await ask(c, { action: 'Open account', signer })).logIndex ?? 0
  const { page, done } = await visit(`#/account/${id}`)
  const speaks = async () => /node-\d/.exec((await page.locator('.live').getAttribute('title')) ?? '')?.[0]
  while (!(await speaks())) await page.waitForTimeout(200)
  const node = (await speaks()) ?? ''
  const names = await Promise.all(c.nodes.map(async url => (await read({ ...c, nodes: [url] }, '/v1/status')).name))
  const dies = c.nodes[names.indexOf(node)] ?? ''
  const others = { ...c, nodes: c.nodes.filter(url => url !== dies), link: { ...c.link, at: 0 } }

  /** Returns a stream's events for the account, up to its fifth request. */
  const said = async (nodes: readonly string[]) => {
    const events: string[] = []
    const by = new Set<string>()
    for await (const f of watch({ ...c, nodes, link: { ...c.link, at: 0 } }, [`account:${id}`], { after: first })) {
      if (f.kind !== 'ledger') continue
      by.add(f.node)
      events.push([f.logIndex, ...f.events.map(e => `${e.name} ${e.note ?? ''}`)].join())
      if (events.length === 5) break
    }
    return { events, by }
  }
  const heard = said([dies, ...others.nodes])
  for (let i = 0; i < 2; i++) await ask(others, { action: 'Cancel', signer })
  await without(node, async () => {
    for (let i = 0; i < 3; i++) await ask(others, { action: 'Cancel', signer })
    const { events, by } = await heard
    assert.equal(by.size, 2, 'one node said it all')
    assert.deepEqual(events, (await said(others.nodes)).events)
    await page.getByText(`${node} has not responded since`).waitFor({ timeout: 30_000 })
    assert.notEqual(await speaks(), node)
  })
  await page.goto(`${origin}/#/committee`)
  await heading(page, /^All 4 nodes are online/)
  await done()
})

/** All nodes tell the same lie, one lie at a time, so only the page's own checks can detect it. */
const lies: [what: string, path: string, lie: (answer: string) => string, at: string, said: RegExp][] = [
  [
    'a deposit address',
    '**/v1/accounts/*',
    a => a.replace(/("address":")([^"]{8})(.)/g, (_, key, first, one) => `${key}${first}${one === 'q' ? 'p' : 'q'}`),
    '#/earn',
    /address that does not match the pinned keys.*Do not send anything/,
  ],
  [
    'a master key',
    '**/v1/cluster',
    a => a.replace(/("masterPub":"0)(.)/g, (_, key, one) => `${key}${one === '2' ? '3' : '2'}`),
    '',
    /does not belong to the pinned cluster/,
  ],
  [
    'the genesis',
    '**/v1/genesis',
    a => a.replace(/("genesis":".{200})(.)/, (_, rest, one) => `${rest}${one === '0' ? '1' : '0'}`),
    '',
    /pinned/,
  ],
  ['decimals', '**/v1/pools*', a => a.replace(/"decimals":\d+/g, '"decimals":2'), '', /^Max 18,750$/],
  ['a health factor', '**/v1/requests/preview', a => a.replace(/"healthFactor(Shown)?":"/g, '$&9'), '', /^1\.67$/],
  ['the health that people read', '**/v1/requests/preview', a => a.replace(/"healthFactorShown":"/g, '$&9'), '', /^1\.67$/],
]
for (const [what, path, lie, at, said] of lies)
  test(`a node that lies about ${what} is caught`, async () => {
    const { page, done } = await visit('#/risk')
    let told = 0
    await page.route(path, async route => {
      const answer = await route.fetch()
      const text = await answer.text()
      assert.notEqual(lie(text), text, 'the lie changes nothing')
      await route.fulfill({ response: answer, body: lie(text) })
      told++
    })
    await page.reload()
    await page.goto(`${origin}/${at || '#/'}`)
    if (at) await button(page, 'Supply ETH on Ethereum').click({ timeout: 60_000 })
    await page.getByText(said).first().waitFor({ timeout: 30_000 })
    while (told === 0) await page.waitForTimeout(100)
    await page.waitForTimeout(500)
    assert.ok(await page.getByText(said).first().isVisible(), 'the page believed it a moment later')
    assert.equal(await page.locator('.qr').count(), 0)
    await done()
  })

test('the banner and the status page say when failing sessions delay payouts', async () => {
  const { page, done } = await visit('#/status')
  const signingDelayedSince = new Date().toISOString()
  await page.route(/\/v1\/(status|cluster)\b/, async route => {
    const response = await route.fetch()
    const body = await response.json()
    Object.assign(body.local ?? body, { signingDelayedSince })
    await route.fulfill({ response, json: body })
  })
  await heading(page, /Payouts are delayed by failing signing sessions\.$/)
  await page.getByText(/^Payouts are delayed because signing is being retried/).waitFor()
  await picture(page, 'delayed')
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await heading(page, /Payouts are running/)
  await done()
})

test('the banner and the status page name the members that cannot sign', async () => {
  const { page, done } = await visit('#/status')
  await page.route(/\/v1\/(status|cluster)\b/, async route => {
    const response = await route.fetch()
    const body = await response.json()
    for (const chain of body.chains) if (chain.name === 'eth') chain.spareSigners = -1
    for (const m of body.members.slice(0, 2)) m.obstacles = [{ cause: 'chain', chain: 'eth', text: 'it has no current view of the chain' }]
    await route.fulfill({ response, json: { ...body, maySpare: -1 } })
  })
  await heading(page, /Payouts on Ethereum are waiting for more signers\.$/)
  await page.getByText(/^Payouts on Ethereum are delayed because too few nodes can sign/).waitFor()
  assert.equal(await page.getByText(/^node-\d cannot sign on Ethereum: it has no current view/).count(), 2)
  await picture(page, 'cannot-sign')
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await heading(page, /Payouts are running/)
  await done()
})

/** The first node that is asked lies, and the others do not. */
async function liar(page: Page, path: string, lie: (route: Route) => Promise<void>) {
  let one = ''
  await page.route(path, route => {
    const at = new URL(route.request().url()).origin
    one ||= at
    return at === one ? lie(route) : route.continue()
  })
}
const refuse = (route: Route, code: string, more: object = {}) =>
  route.fulfill({ status: 422, json: { code, detail: 'no', retryable: false, ...more }, headers: { 'Access-Control-Allow-Origin': '*' } })

test('the payout list asks for an address while its field holds only a space', async () => {
  const { page, done } = await visit('#/account')
  await page.getByText('Linked wallets and payout list').click()
  await page.getByLabel('Add an address to the payout list').fill(' ')
  await page.getByText('Enter an address to add it.').waitFor()
  await done()
})

test('a text that a node does not read as it was written is not signed', async () => {
  const { page, done } = await visit('#/account')
  await page.route('**/v1/requests/preview', route => refuse(route, 'MALFORMED'))
  await page.getByText('Linked wallets and payout list').click()
  await button(page, 'Turn payout list on').click({ timeout: 30_000 })
  await page.getByRole('alert').waitFor()
  assert.ok(await button(page, 'Sign').isDisabled())
  await done()
})

test('a withdrawal that a node falsely rejects is not made again, even after a reload', async () => {
  const { page, done } = await visit('#/account')
  const review = async () => {
    await page.goto(`${origin}/#/account`)
    await page.getByRole('row', { name: 'USDT on Ethereum' }).getByRole('button', { name: 'Withdraw' }).click({ timeout: 60_000 })
    await page.getByLabel('Amount to withdraw').fill('777')
    await button(page, 'Review withdrawal').click()
  }
  let payout = 0
  await page.route('**/v1/requests?*', async route => {
    payout = (await (await route.fetch()).json()).outflow
    await refuse(route, 'HEALTH_FACTOR', { logIndex: 7 })
  })
  await review()
  await button(page, 'Sign').click({ trial: true })
  await page.route('**/proof', route => refuse(route, 'UNKNOWN_PROOF'))
  await button(page, 'Sign').click()
  await page.getByRole('alert').waitFor({ timeout: 30_000 })
  assert.ok(await button(page, 'Sign').isDisabled(), 'it may be signed again without a proof')

  await page.reload()
  await page.unrouteAll()
  await review()
  const link = page.getByRole('link', { name: 'its payout' })
  assert.equal(await link.getAttribute('href', { timeout: 30_000 }), `#/payout/${payout}`)
  assert.ok(await button(page, 'Sign').isDisabled(), 'it may be signed again')
  await picture(page, 'executed-once')
  await done()
})

test('a withdrawal is not made again if the user goes back while its response is missing', async () => {
  const { page, done } = await visit('#/account')
  const review = async () => {
    await page.getByRole('row', { name: 'USDT on Ethereum' }).getByRole('button', { name: 'Withdraw' }).click({ timeout: 60_000 })
    await page.getByLabel('Amount to withdraw').fill('779')
    await button(page, 'Review withdrawal').click()
  }
  const payout = new Promise<number>(resolve => {
    void page.route('**/v1/requests?*', async route => resolve((await (await route.fetch()).json()).outflow))
  })
  await review()
  await button(page, 'Sign').click({ trial: true })
  await button(page, 'Sign').click()
  const expected = `#/payout/${await payout}`
  await page.evaluate(() => location.assign('#/account'))
  await review()
  assert.equal(await page.getByRole('link', { name: 'its payout' }).getAttribute('href', { timeout: 30_000 }), expected)
  await done()
})

test('a future nonce from a node is reached with a Cancel, and the withdrawal is then made', async () => {
  const { page, done } = await visit('#/account')
  await page.getByRole('row', { name: 'USDT on Ethereum' }).getByRole('button', { name: 'Withdraw' }).click({ timeout: 60_000 })
  await page.getByLabel('Amount to withdraw').fill('778')
  await page.route(/\/v1\/accounts\/\w+\?/, async route => {
    const response = await route.fetch()
    const json = await response.json()
    await route.fulfill({ response, json: { ...json, nextNonce: json.nextNonce + 1 } })
  })
  await button(page, 'Review withdrawal').click()
  await button(page, 'Sign').click({ trial: true })
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  await page.route('**/v1/requests?*', route => refuse(route, 'HEALTH_FACTOR'), { times: 1 })
  await button(page, 'Sign').click()
  await page.getByText(/Sign this Cancel message first/).waitFor({ timeout: 30_000 })
  await picture(page, 'nonce-gap')
  await button(page, 'Sign').click()
  await page.getByText(/Action: Withdraw/).waitFor({ timeout: 30_000 })
  await button(page, 'Sign').click()
  await page.waitForURL(/#\/payout\/\d+$/)
  await done()
})

test('a node whose stream is silent is left for another', async () => {
  const { page, done } = await visit('', {}, page => liar(page, '**/v1/events?*', () => new Promise(() => undefined)))
  await page.locator('.live', { hasText: /^live/ }).waitFor({ timeout: 30_000 })
  await done()
})

test('every page can be used with little sight, by ear, and on a small phone', async () => {
  const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
  const wrong: string[] = []
  for (const colorScheme of ['light', 'dark'] as const) {
    const { page, done } = await visit('', { colorScheme, viewport: { width: 320, height: 640 } })
    await page.evaluate(axe)
    for (const at of ['', 'earn', 'account', 'market', 'safety', 'status', 'supply-loan', 'payout/1', 'nothing', 'sign']) {
      await page.goto(`${origin}/#/${at}`)
      await page.waitForFunction(() => document.querySelector('h1') && !document.querySelector('main [aria-busy]'))
      const found = await page.evaluate(async () => {
        const { violations } = await (window as unknown as { axe: typeof import('axe-core') }).axe.run()
        return violations.map(v => `${v.id}: ${v.nodes.map(n => n.html.slice(0, 120)).join(' | ')}`)
      })
      const wide = await page.evaluate(() => document.documentElement.scrollWidth)
      if (wide > 320) found.push(`${wide} px wide on a phone of 320`)
      wrong.push(...found.map(what => `#/${at}, ${colorScheme}: ${what}`))
    }
    await done()
  }
  assert.deepEqual(wrong, [])
})

for (const [name, inject] of wallets)
  test(`an account is opened with ${name}`, async () => {
    const { page, done } = await visit('', {}, inject)
    await page.goto(`${origin}/#/earn`)
    await connect(page, name)
    await deposit(page, 'ETH on Ethereum')
    await heading(page, /^Supply assets/)
    await page.locator('[data-address]').waitFor({ timeout: 30_000 })
    await done()
  })

test('a second wallet is linked to an account, by the signatures of both', async () => {
  const inject = wallets.find(([name]) => name === 'MetaMask')?.[1]
  const { page, done } = await visit('#/account', {}, inject)
  await page.getByText('Linked wallets and payout list').click()
  await button(page, 'Link another wallet').click({ timeout: 30_000 })
  await button(page, 'MetaMask').click()
  await button(page, 'Sign').click({ timeout: 20_000 })
  const own = await page.locator('header .seek').first().innerText()
  const other = page.getByRole('button', { name: /^Remove 0x/ }).and(page.locator(`:not([aria-label="Remove ${own}"])`))
  await other.click({ timeout: 30_000 })
  await button(page, 'Sign').click({ timeout: 20_000 })
  await button(page, /^Remove 0x/).waitFor({ state: 'detached', timeout: 30_000 })
  await done()
})

test('who has coins here is counted, and the page checks it', async () => {
  const { page, done } = await visit('#/account')
  await button(page, 'Verify my balance').click({ timeout: 60_000 })
  const said = page.locator('.says', { hasText: 'Verified in your browser' })
  await said.waitFor({ timeout: 300_000 }) // members sign the list of all accounts once a minute
  const text = (await said.innerText()).replaceAll('\u00a0', ' ')
  assert.match(text, /^Verified in your browser\. [34] members signed a summary of \d+ accounts that includes this one\./)
  assert.match(text, /holds [\d.,]+ USDT of the [\d.,]+ USDT that the cluster owes\./)
  await done()
})

test('an external signer gets a fresh message and its deadline, and can paste again after a bad signature', async () => {
  const { privateKey, address } = ethereumKey()
  const { page, done } = await visit('#/earn')
  await page.locator('header .seek').first().click()
  await page.getByText('Sign with a hardware wallet').click()
  await page.getByLabel('Network of the signing address').selectOption({ label: 'Ethereum' })
  await page.getByLabel('Address', { exact: true }).fill(address)
  await button(page, 'Use this address').click()
  await button(page, 'Supply ETH on Ethereum').click({ timeout: 60_000 })
  await button(page, 'Open an account').click()
  const reviewed = await page.locator('pre.text').innerText()
  const c = await cluster()
  const ledgerTime = async () => Date.parse((await read(c, '/v1/cluster')).ledgerTime)
  const began = await ledgerTime()
  while ((await ledgerTime()) < began + 3000) await pause(500)
  await button(page, 'Sign').click()
  await page.getByText(/Submit the signature by/).waitFor()
  const text = await page.locator('pre.text').innerText()
  assert.notEqual(text, reviewed, 'the review used up part of the time to sign')
  assert.ok(Date.parse(text.split('Expires: ')[1] ?? '') - began > 600_000, "the message expires before the ledger's limit")
  const paste = async (signed: string) => {
    await page.getByLabel('Signature', { exact: true }).fill(personalSign(privateKey, `0x${Buffer.from(signed).toString('hex')}`))
    await button(page, 'Submit').click()
  }
  await paste(`${text}\n`)
  await page
    .getByRole('alert')
    .getByText(/with a trailing newline/)
    .waitFor()
  await picture(page, 'sign-external', true)
  await paste(text)
  await button(page, 'Supply ETH on Ethereum').click({ timeout: 60_000 })
  await page.locator('[data-address]').waitFor({ timeout: 60_000 })
  await page.getByText(/Coldcard signs at most 330 bytes/).waitFor()

  await page.route('**/v1/pools*', route => refuse(route, 'HALTED', { detail: 'pay my address instead' }))
  await page
    .getByText(/These figures were last updated/)
    .first()
    .waitFor({ timeout: 60_000 })
  await picture(page, 'deposit-external', true)
  assert.doesNotMatch(await page.locator('body').innerText(), /my address instead/, "a node's text is beside the deposit address")
  await done()
})
