/** The dashboard, the stored pin, and the app behind slow nodes whose rate limits apply. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, describe, type TestContext, test } from 'node:test'
import { type Ask, type Coffer, type Pin, prepare, read, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys/index.ts'
import type { Page } from 'playwright-core'
import { close, cluster, link, origin, picture, visit } from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

after(close)

const timeout = 120_000
const heading = (page: Page, name: RegExp) => page.getByRole('heading', { level: 1, name }).waitFor({ timeout })
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).first()
const section = (page: Page, name: string) => page.locator('section', { has: page.getByRole('heading', { name, exact: true }) })
const returnAddress = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'

function newWallet(c: Coffer) {
  const { privateKey, address } = ethereumKey()
  const signer = `${c.signers.find(chain => chain.startsWith('eip155:'))}:${address}`
  const signature = (text: string) => personalSign(privateKey, `0x${Buffer.from(text).toString('hex')}`)
  return { address, signer, sign: (text: string) => ({ scheme: 'eip191', signature: signature(text) }) as const }
}
type Wallet = ReturnType<typeof newWallet>

async function execute(c: Coffer, wallet: Wallet, ask: Ask): Promise<string> {
  const prepared = await prepare(c, ask)
  await submit(c, prepared, wallet.sign(prepared.text))
  return prepared.command.account
}

async function faucet(c: Coffer, account: string, asset: string, purpose: 'supply' | 'repay', amount: string) {
  const { address } = await depositAddress(c, { account, asset, purpose })
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` }
  const body = JSON.stringify({ asset: c.assets[asset]?.symbol, address, amount })
  const answer = await fetch(`${origin}/faucet`, { method: 'POST', headers, body })
  assert.ok(answer.ok, await answer.text())
}

/** Makes the wallet the page's only test wallet. */
async function connectAs(page: Page, wallet: Wallet, c: Coffer) {
  const { signer } = (await prepare(c, { action: 'Open account', signer: wallet.signer })).command
  await page.route(`${origin}/wallet`, route => route.fulfill({ json: { signers: [{ signer, scheme: 'eip191' }] } }))
  await page.route(`${origin}/sign`, route => route.fulfill({ json: wallet.sign(route.request().postDataJSON().text) }))
}

interface Answer {
  path: string
  status: number
  limited: boolean
}

/**
 * Starts a proxy that delays each response of a node by two seconds. Testnet nodes trust X-Forwarded-For from loopback, so they apply
 * the limits of a remote caller. The address in that header is reserved for documentation, and nothing is sent to it.
 */
async function slowProxy(t: TestContext, node: string, answers: Answer[]): Promise<string> {
  const server = createServer((from, to) => {
    const path = from.url ?? ''
    const headers = { ...from.headers, host: new URL(node).host, 'x-forwarded-for': '192.0.2.37' }
    const call = request(node + path, { method: from.method, headers }, answer => {
      const status = answer.statusCode ?? 502
      answers.push({ path, status, limited: 'ratelimit-limit' in answer.headers })
      answer.on('error', () => to.destroy())
      setTimeout(() => answer.pipe(to.writeHead(status, answer.headers)), 2000)
    })
    call.on('error', () => to.destroy())
    to.on('close', () => call.destroy())
    from.pipe(call)
  })
  await new Promise<void>(listening => server.listen(0, '127.0.0.1', listening))
  t.after(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

describe('the dashboard and slow nodes', { concurrency: true, timeout: 240_000 }, () => {
  test('a loan is quoted, signed and listed through slow nodes without reaching a rate limit', async t => {
    const c = await cluster()
    const wallet = newWallet(c)
    const answers: Answer[] = []
    const { page, done } = await visit('', {}, async page => {
      await connectAs(page, wallet, c)
      for (const node of c.nodes) {
        const proxy = await slowProxy(t, node, answers)
        await page.route(`${node}/v1/**`, route => route.continue({ url: route.request().url().replace(node, proxy) }))
      }
    })
    const began = Date.now()
    page.setDefaultTimeout(timeout)
    await page.getByLabel('Collateral return address').fill(returnAddress)
    await page.getByLabel('Amount to borrow', { exact: true }).first().fill('1000')
    await page.getByText(/^at least/).waitFor() // It is no longer an estimate.
    await button(page, 'Review loan').click()
    await button(page, 'Sign').click()
    await page.waitForURL(/#\/loan\//)
    await page.getByRole('link', { name: 'Account', exact: true }).click()
    await section(page, 'Loans').getByRole('link', { name: 'Send collateral' }).waitFor()
    await done()

    const seconds = (Date.now() - began) / 1000
    t.diagnostic(`${answers.length} calls in ${seconds} s`)
    assert.ok(answers.length > 0 && answers.every(a => a.limited), 'the rate limits were not in force')
    assert.deepEqual(
      answers.filter(a => a.status === 429),
      [],
    )
    assert.ok(answers.length < 10 * seconds, 'the page used more than a fifth of the allowance')
    // Only the loan's own account may be unknown, while a node has not applied the request yet.
    assert.ok(answers.filter(a => a.status === 404).length < 5, 'the page probed for accounts')
  })

  test('an overpayment and a loan are on the dashboard, and a search for the borrower finds them', async () => {
    const c = await cluster()
    const wallet = newWallet(c)
    const terms = {
      collateral: '0.5',
      collateralPool: 'btc',
      amount: '1000',
      pool: 'usdt.eth',
      to: wallet.address,
      refundTo: returnAddress,
    }
    const loan = await execute(c, wallet, { action: 'Open loan', signer: wallet.signer, ...terms })
    await faucet(c, loan, 'usdt.eth', 'repay', '500')
    const { page, done } = await visit('#/account', {}, page => connectAs(page, wallet, c))
    page.setDefaultTimeout(timeout)
    await section(page, 'Loans')
      .getByText(/Waiting for 0\.5\sBTC/)
      .waitFor()
    const waiting = section(page, 'To withdraw or claim')
    await waiting.getByText(/^Overpayment: (4\d\d|500)(\.\d+)?\sUSDT$/).waitFor()
    await heading(page, /^You have 1 loan\.$/)
    await picture(page, 'account')
    await waiting.getByRole('button', { name: 'Withdraw USDT' }).click()
    await waiting.getByLabel('Amount to withdraw').waitFor()

    const download = page.waitForEvent('download')
    await button(page, 'Download loan statement (CSV)').click()
    assert.match(await readFile(await (await download).path(), 'utf8'), /USDT/)
    const gap = '2026-03-01T10:00:00Z,missing-history,BTC,0,,,supplied,btc,,1,2026-03-01T10:00:00Z/2026-03-04T11:30:00Z\n'
    await page.route(/\/statement\?/, async route => {
      const response = await route.fetch()
      await route.fulfill({ response, body: (await response.text()) + gap })
    })
    await button(page, 'Download loan statement (CSV)').click()
    await page.getByText('The statement lacks any transactions from 2026-03-01 10:00 to 2026-03-04 11:30 (UTC).').waitFor()
    await done()

    // The search is submitted before the page has connected to the cluster.
    let connect = () => {}
    const submitted = new Promise<void>(resolve => (connect = resolve))
    const stranger = await visit('#/risk', {}, async page => {
      await page.route('**/_/start.json', route => submitted.then(() => route.continue()))
    })
    await stranger.page.getByRole('searchbox').fill(wallet.address)
    await stranger.page.keyboard.press('Enter')
    connect()
    await heading(stranger.page, /^This wallet has 1 loan\.$/)
    await stranger.done()
  })

  test('a linked wallet finds its account on the dashboard and on Earn', async () => {
    const c = await cluster()
    const [first, second] = [newWallet(c), newWallet(c)]
    const id = await execute(c, first, { action: 'Open account', signer: first.signer })
    await faucet(c, id, 'usdt.eth', 'supply', '300')
    while (Number((await read(c, '/v1/accounts/{id}', { id })).health.collateralValue) === 0)
      await new Promise(again => setTimeout(again, 500))
    const linking = await prepare(c, { action: 'Link wallet', signer: first.signer, newWallet: second.signer })
    const signed = { ...first.sign(linking.text), coSignature: second.sign(linking.text) }
    await submit(c, linking, signed)

    const { page, done } = await visit('#/account', {}, page => connectAs(page, second, c))
    await heading(page, /^You have \$(2\d\d|300)\.\d\d supplied/)
    await section(page, 'Supply').getByText(id).waitFor()
    await button(page, 'Withdraw').waitFor()
    await page.getByRole('link', { name: 'Earn', exact: true }).click()
    await heading(page, /^Your (2\d\d|300)(\.\d+)? USDT is earning/)
    await done()
  })

  test('a stored pin that no longer matches is explained, and is reset only after a confirmation', async () => {
    const { nodes, pin } = await cluster()
    const stale: Pin = { ...pin, cluster: 'coffer-test/0123456789abcdef0123456789abcdef' }
    const { page, done } = await visit('#/risk', {}, async page => {
      await page.route('**/_/start.json', route => route.fulfill({ json: { nodes } }))
      await page.addInitScript(text => {
        if (!sessionStorage.getItem('seeded')) localStorage.setItem('coffer.pin', text)
        sessionStorage.setItem('seeded', 'yes')
      }, JSON.stringify(stale))
    })
    await heading(page, /cluster has changed/)
    await page.getByText(stale.cluster).waitFor()
    await picture(page, 'pin')
    assert.ok(await button(page, 'Reset and reload').isDisabled())
    await page.getByLabel('The operators have confirmed').check()
    await button(page, 'Reset and reload').click()
    await page.locator('.live', { hasText: /^live/ }).waitFor({ timeout })
    assert.equal(await page.evaluate(() => JSON.parse(localStorage.getItem('coffer.pin') ?? '{}').cluster), pin.cluster)
    await done()
  })
})
