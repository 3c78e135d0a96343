/** A real testnet and a browser for tests. A test fails if its page does anything that a page must never do. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { after, test as timed } from 'node:test'
import { type Coffer, connect, type Pin } from 'coffer-sdk'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'

function executable(): string {
  const named = process.env.CHROMIUM
  if (named) return named
  for (const dir of (process.env.PATH ?? '').split(delimiter))
    for (const name of ['chromium', 'chromium-browser', 'google-chrome']) if (dir && existsSync(join(dir, name))) return join(dir, name)
  throw new Error('no chromium on PATH: install it, or set CHROMIUM to its path')
}

/** The link that `coffer testnet` printed. */
export const link = process.env.COFFER_APP ?? ''
export const origin = link && new URL(link).origin

/** Connects to the testnet without a browser. */
export async function cluster(): Promise<Coffer> {
  const start = (await (await fetch(`${origin}/_/start.json`)).json()) as { nodes: string[]; pin: Pin }
  return connect(start)
}

/** Runs one of the testnet's controls, as the page and the command line do. */
export async function command(path: 'stop' | 'start' | 'mine' | 'faucet' | 'price' | 'stray' | 'outage', body: object) {
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` }
  const answer = await fetch(`${origin}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
  const text = await answer.text()
  assert.ok(answer.ok, text)
  return text
}

let browser: Promise<Browser> | undefined
export const open = () => {
  assert.ok(link, 'set COFFER_APP to the link that coffer testnet prints')
  browser ??= chromium.launch({ executablePath: executable() })
  return browser
}
export const close = async () => (await browser)?.close()
after(close)

/** A test with a time limit of its own, so that a test that hangs is named. The runner's limit ends the whole file. */
export const test = (name: string, run: () => Promise<void>) => timed(name, { timeout: 240_000 }, run)

export const heading = (page: Page, text: RegExp, timeout = 120_000) =>
  page.getByRole('heading', { level: 1, name: text }).waitFor({ timeout })
export const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: typeof name === 'string' }).first()

const loopback = /^(https?:\/\/(127\.0\.0\.1|localhost)(:\d+)?\/|data:|blob:|about:)/

export interface Visit {
  page: Page
  /** Closes the page, and fails if it did anything forbidden. */
  done(): Promise<void>
}

export async function visit(path = '', options: BrowserContextOptions = {}, prepare?: (page: Page) => Promise<void>): Promise<Visit> {
  const context = await (await open()).newContext({ viewport: { width: 1280, height: 900 }, ...options })
  await context.grantPermissions(['clipboard-read', 'clipboard-write'], { origin })
  const page = await context.newPage()
  const wrong: string[] = []
  page.on('request', r => {
    if (!loopback.test(r.url())) wrong.push(`asked for ${r.url()}`)
  })
  page.on('pageerror', e => wrong.push(`threw ${e}`))
  page.on('console', m => {
    // Chromium logs this for every rejected call and unreachable node.
    if (m.type() === 'error' && !m.text().startsWith('Failed to load resource')) wrong.push(`console: ${m.text()}`)
  })
  await page.addInitScript(() => {
    document.addEventListener('securitypolicyviolation', e => console.error(`policy: ${e.violatedDirective} ${e.blockedURI}`))
  })
  await prepare?.(page)
  await page.goto(link)
  if (path) await page.goto(`${origin}/${path}`)
  return {
    page,
    async done() {
      await page.unrouteAll({ behavior: 'ignoreErrors' }) // An intercepted request may still be pending.
      await context.close()
      assert.deepEqual(wrong, [])
    },
  }
}

/** Takes desktop and phone screenshots if PICTURES names a directory. */
export async function picture(page: Page, name: string, fullPage = false) {
  const dir = process.env.PICTURES
  if (!dir) return
  await mkdir(dir, { recursive: true })
  const desk = page.viewportSize() ?? { width: 1280, height: 900 }
  await page.evaluate(() => scrollTo(0, 0))
  await page.screenshot({ path: join(dir, `${name}.png`), fullPage })
  await page.setViewportSize({ width: 390, height: 844 })
  await page.screenshot({ path: join(dir, `${name}-phone.png`), fullPage })
  await page.setViewportSize(desk)
}

export async function assertAccessible(page: Page) {
  await page.evaluate(await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
  const found = await page.evaluate(async () => {
    const { violations } = await (window as unknown as { axe: typeof import('axe-core') }).axe.run()
    return violations.map(v => `${v.id}: ${v.nodes.map(n => n.html.slice(0, 120)).join(' | ')}`)
  })
  assert.deepEqual(found, [])
}

export const phoneScreen = { width: 390, height: 844 }

/** The emphasized buttons and links that are whole on the screen. */
export const mainActions = (page: Page) =>
  page
    .locator('main .main')
    .evaluateAll(all =>
      all
        .filter(e => e.checkVisibility() && e.getBoundingClientRect().top >= 0 && e.getBoundingClientRect().bottom <= innerHeight)
        .map(e => e.textContent.replace(/\s+/g, ' ').trim()),
    )

/** Requires one main action with this name on a phone's first screen, on a page that is accessible and no wider than the phone. */
export async function assertMainAction(page: Page, name: RegExp) {
  const before = page.viewportSize() ?? phoneScreen
  await page.setViewportSize(phoneScreen)
  let found: string[] = []
  for (const end = Date.now() + 30_000; Date.now() < end; await page.waitForTimeout(200)) {
    await page.evaluate(() => scrollTo(0, 0))
    found = (await page.locator('main [aria-busy]').count()) > 0 ? [] : await mainActions(page)
    if (found.length === 1 && name.test(found.join())) break
  }
  assert.equal(found.length, 1, `the first screen has the main actions [${found}], and should have ${name}`)
  assert.match(found.join(), name)
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page is wider than the screen')
  await assertAccessible(page)
  await page.setViewportSize(before)
}

/** Removes the testnet's token from the link, so that the page has no wallet and behaves as on a real cluster. */
export async function withoutWallet(page: Page) {
  await page.addInitScript(() => history.replaceState(null, '', location.hash.replace(/\?t=.*/, '')))
}

/** Changes what every node answers at a URL. */
export async function rewrite<T>(page: Page, url: string | RegExp, change: (answer: T) => unknown) {
  await page.route(url, async route => {
    const response = await route.fetch()
    const json = await response.json()
    if (response.ok()) change(json)
    await route.fulfill({ response, json })
  })
}

/** Opens one of the forms under "More actions" on a loan's page. */
export async function moreAction(page: Page, name: string) {
  const more = page.locator('details', { hasText: 'More actions' })
  if ((await more.getAttribute('open')) === null) await more.locator('summary').click()
  await button(page, name).click()
}

/** Repays a loan in full from the faucet. A loan in danger suggests a part of the debt first. */
export async function repayWithTestCoins(page: Page) {
  await page.getByRole('button', { name: /^Repay(\s\d|$)/ }).click()
  await page.getByLabel('In full').check()
  await button(page, 'Send test coins').click()
}
