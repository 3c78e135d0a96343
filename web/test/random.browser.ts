/**
 * A user who clicks, clears, types, goes back and reloads at random on every page. COFFER_SEED chooses another sequence of steps, and
 * COFFER_SECONDS makes the run longer. The user has a new key and one test ether, so the run does not disturb other tests.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, test } from 'node:test'
import { type Ask, accountOf, type Coffer, prepare, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { errors, type Locator, type Page, type Route } from 'playwright-core'
import { close, cluster, link, origin, visit } from './browser.ts'
import { deadEnds } from './deadends.ts'
import { ethereumKey, personalSign } from './wallets.ts'

after(close)

const seed = process.env.COFFER_SEED || '37'
const seconds = Number(process.env.COFFER_SECONDS) || 30
const bitcoinAddress = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const amounts = ['0', '1', '0.01', '0.5', '250', '12000', '12,000', '1.000,50', '0,005', '.', '0,', '-1', '1e9', '0.0000000000000000001']
const others = ['9'.repeat(40), ' ', 'abc', 'max', '50%', '0x', '<b>', '٣', bitcoinAddress]

type Random = (below: number) => number

/** Whole numbers that depend only on the seed and the name. */
function generator(name: string): Random {
  let drawn = 0
  return below => createHash('sha256').update(`${seed} ${name} ${drawn++}`).digest().readUInt32BE() % below
}

/** Opens an account with a deposit on its way, and a loan that waits for its collateral. */
async function newUser(c: Coffer) {
  const { privateKey, address } = ethereumKey()
  const signer = `${c.pin.chains.eth}:${address}`
  const sign = (text: string) =>
    ({ scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(text).toString('hex')}`) }) as const
  const open = async (ask: Ask) => {
    const prepared = await prepare(c, ask)
    await submit(c, prepared, sign(prepared.text))
    return prepared.command.account
  }
  await open({ action: 'Open account', signer })
  const supply = await depositAddress(c, { account: accountOf(c, signer), asset: 'eth', purpose: 'supply' })
  const funded = await fetch(`${origin}/faucet`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${link.split('?t=')[1]}` },
    body: JSON.stringify({ asset: 'ETH', address: supply.address, amount: '1' }),
  })
  assert.ok(funded.ok, await funded.text())
  const terms = { collateral: '0.5', collateralPool: 'btc', amount: '1000', pool: 'usdt.eth', to: address, refundTo: bitcoinAddress }
  return { address, signer, sign, loan: await open({ action: 'Open loan', signer, ...terms }) }
}

type User = Awaited<ReturnType<typeof newUser>>

/** Puts the user's key into the test wallet, and keeps the page from the testnet's other controls and from other hosts. */
async function confine(page: Page, user: User) {
  const refuse = (route: Route) => route.fulfill({ status: 403, json: { detail: 'this test does not allow that' } })
  const context = page.context()
  await context.route(url => !['127.0.0.1', 'localhost'].includes(url.hostname), refuse)
  await context.route(url => /^\/(stop|start|price|mine|faucet|send)$/.test(url.pathname), refuse)
  const isEthereum = (key: { signer: string }) => key.signer.startsWith('eip155:')
  await page.route(`${origin}/wallet`, async route => {
    const wallet = (await (await route.fetch()).json()) as { signers: { signer: string }[] }
    const signers = [{ signer: user.signer, scheme: 'eip191' }, ...wallet.signers.filter(key => !isEthereum(key))]
    await route.fulfill({ json: { ...wallet, signers } })
  })
  await page.route(`${origin}/sign`, route => {
    const { text, by } = route.request().postDataJSON() as { text: string; by: string }
    return by === user.signer ? route.fulfill({ json: user.sign(text) }) : refuse(route)
  })
  // Web wallets open their own sites in a pop-up. This user's browser blocks pop-ups.
  await page.addInitScript(() => {
    window.open = () => null
  })
}

/** One of the controls with these roles that the user can operate now, or undefined if there is none. */
async function choose(page: Page, random: Random, roles: Parameters<Page['getByRole']>[0][]) {
  const modal = page.locator('dialog:modal')
  const scope = (await modal.count()) > 0 ? modal.last() : page.locator('body')
  const usable = ':not(:disabled, [readonly], footer *, a:not([href^="#"]), a[target])'
  const controls: Locator = roles.map(role => scope.getByRole(role)).reduce((a, b) => a.or(b))
  const all = roles.includes('button') ? controls.or(scope.locator('summary:visible')) : controls
  const candidates = await all.and(page.locator(usable)).elementHandles()
  const control = candidates[random(Math.max(candidates.length, 1))]
  if (!control) return undefined
  const name = await control.evaluate(node => {
    const e = node as HTMLInputElement
    return (e.ariaLabel ?? e.labels?.[0]?.textContent ?? e.textContent).trim().replace(/\s+/g, ' ').slice(0, 60)
  })
  return { control, name }
}

/** Takes one step, and describes it with `log` first. */
async function step(page: Page, random: Random, texts: string[], log: (step: string) => void) {
  const roll = random(100)
  if (roll < 4) {
    log('reload')
    await page.reload({ timeout: 60_000 })
  } else if (roll < 10) {
    log('go back')
    await page.goBack({ timeout: 60_000 })
    if (!page.url().startsWith(origin)) await page.goForward({ timeout: 60_000 })
  } else if (roll < 13) {
    log('press Escape')
    await page.keyboard.press('Escape')
  } else if (roll < 23) {
    const it = await choose(page, random, ['combobox', 'slider'])
    const key = ['ArrowDown', 'ArrowUp', 'Home', 'End'][random(4)] ?? ''
    if (!it) return
    log(`press ${key} in "${it.name}"`)
    await it.control.press(key)
  } else if (roll < 55) {
    const it = await choose(page, random, ['textbox', 'searchbox', 'spinbutton'])
    const text = roll < 31 ? '' : (texts[random(texts.length)] ?? '')
    if (!it) return
    const at = page.url()
    log(text ? `type "${text}" into "${it.name}"` : `clear "${it.name}"`)
    await it.control.fill('')
    await page.keyboard.type(text)
    assert.ok((await it.control.isVisible()) || page.url() !== at, `the field "${it.name}" vanished while it was being edited`)
    if (roll < 51) return
    log('press Enter')
    await page.keyboard.press('Enter')
  } else {
    const it = await choose(page, random, roll < 63 ? ['link'] : ['button', 'checkbox', 'radio', 'switch', 'tab'])
    if (!it) return
    log(`click "${it.name}"`)
    await it.control.click()
  }
}

/** A control can disappear or be disabled between being chosen and being used, because the pages update themselves. */
const missed = (error: unknown) => error instanceof errors.TimeoutError || /not attached to the DOM/.test(String(error))

test('a user who acts at random meets no dead end and no console error', { timeout: (seconds + 240) * 1000 }, async t => {
  const user = await newUser(await cluster())
  const texts = [...amounts, ...amounts, ...others, user.address, user.address, `ethereum:${user.address}`]
  const forms = ['', 'earn', 'account', 'supply-loan', `loan/${user.loan}`]
  const reports = ['market/usdt.eth', 'market/none', 'status', 'safety', 'payout/1', 'payout/x', 'loan/x', 'account/x', 'sign', 'nothing']
  const steps: string[] = []
  const { page, done } = await visit('', {}, page => confine(page, user))
  page.setDefaultTimeout(2000)
  try {
    // Each page has its own sequence and share of the time, so a slow machine takes the same steps, only fewer of them.
    for (const path of [...forms, ...reports]) {
      const random = generator(path)
      const end = Date.now() + seconds * 1000 * (forms.includes(path) ? 0.75 / forms.length : 0.25 / reports.length)
      steps.push(`open #/${path}`)
      await page.keyboard.press('Escape')
      await page.goto(`${origin}/#/${path}`, { timeout: 60_000 })
      assert.deepEqual(await deadEnds(page), [])
      do {
        const log = (what: string) => steps.push(`  ${new URL(page.url()).hash}: ${what}`)
        await step(page, random, texts, log).catch((error: unknown) => {
          if (!missed(error)) throw error
          log('the control was no longer available')
        })
        assert.deepEqual(await deadEnds(page), [])
      } while (Date.now() < end)
    }
    await done()
    t.diagnostic(`COFFER_SEED=${seed}: ${steps.length} steps`)
  } catch (error) {
    console.error(`The run with COFFER_SEED=${seed} failed after these steps:\n${steps.join('\n')}`)
    await page.context().close()
    throw error
  }
})

test('each kind of dead end is recognized', async () => {
  const { page, done } = await visit()
  await page.goto('about:blank')
  const frame = '<nav><a href="#/">Home</a></nav><h1>Title</h1>'
  const cases: [html: string, expected: RegExp][] = [
    [`${frame}<button disabled aria-describedby="why">Sign</button><p id="why">Enter an amount.</p>`, /^$/],
    ['<nav><a href="#/">Home</a></nav>', /no heading/],
    ['<h1>Title</h1>', /no navigation/],
    [`${frame}<p>Loading</p>`, /still loading/],
    [`${frame}<form><button disabled>Sign</button><p role="status"></p></form>`, /"Sign" gives no reason/],
    [`${frame}<p>Fee: GAS_UNKNOWN</p>`, /GAS_UNKNOWN/],
    [`${frame}<p>You owe NaN USDT</p>`, /NaN/],
    [`${frame}<input value="undefined">`, /undefined/],
  ]
  for (const [html, expected] of cases) {
    await page.setContent(html)
    assert.match((await deadEnds(page, 0)).join(), expected)
  }
  await done()
})
