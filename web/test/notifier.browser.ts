/** Warnings with the page closed. `.ci/full notifier` provides the mail server and a testnet that names a notifier. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { type Ask, account, type Coffer, pools, prepare, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { assertAccessible, button, cluster, command, heading, origin, picture, visit } from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

const { COFFER = '', COFFER_TESTNET = '', NOTIFIER = '', MAILPIT, MAILPIT_SMTP } = process.env
const json = async <T>(url: string) => (await (await fetch(url)).json()) as T
const health = () => json<{ subscriptions: number }>(`http://${NOTIFIER}/healthz`)

async function until<T>(what: string, find: () => Promise<T | undefined | false>): Promise<T> {
  for (const end = Date.now() + 150_000; Date.now() < end; await pause(500)) {
    const found = await find().catch(() => undefined)
    if (found) return found
  }
  assert.fail(`never seen: ${what}`)
}

interface Mail {
  ID: string
  Subject: string
  Text: string
  To: { Address: string }[]
  ListUnsubscribe: { Links: string[]; Errors: string; HeaderPost: string }
}

const mail = (subject: RegExp) =>
  until(String(subject), async () => {
    const { messages } = await json<{ messages: Mail[] }>(`http://${MAILPIT}/api/v1/messages`)
    const found = messages.find(m => subject.test(m.Subject))
    return found && json<Mail>(`http://${MAILPIT}/api/v1/message/${found.ID}`)
  })

/** Signs a request with a new wallet, and supplies coins to its account. */
async function openAndSupply(c: Coffer, ask: (signer: string) => Ask, pool: string, asset: string, amount: string) {
  const key = ethereumKey()
  const prepared = await prepare(c, ask(`${c.assets.eth?.caip2}:${key.address}`))
  const signature = personalSign(key.privateKey, `0x${Buffer.from(prepared.text).toString('hex')}`)
  await submit(c, prepared, { scheme: 'eip191', signature })
  const id = prepared.command.account
  const { address } = await depositAddress(c, { account: id, asset: pool, purpose: 'supply' })
  await command('faucet', { asset, address, amount })
  await until('the deposit', async () => (await account(c, id)).health.positions.some(p => Number(p.supplied) > 0))
  return id
}

test('a borrower is warned by email across a crash of the notifier', { skip: !MAILPIT && 'run .ci/full notifier' }, async t => {
  let log = ''
  async function startNotifier() {
    const flags = { dir: COFFER_TESTNET, state: `${COFFER_TESTNET}-notifier`, listen: NOTIFIER, url: `http://${NOTIFIER}`, app: origin }
    const env = { ...process.env, COFFER_NOTIFY: `smtp://coffer:hushhush@${MAILPIT_SMTP}/?from=warnings@example.org` }
    const child = spawn(COFFER, ['notify', 'serve', ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)], { env })
    for (const output of [child.stdout, child.stderr])
      output.on('data', text => {
        log += text
      })
    t.after(() => child.kill('SIGKILL'))
    await until('the notifier', health)
    return child
  }
  const first = await startNotifier()
  const c = await cluster()
  const price = Number((await pools(c)).find(p => p.id === 'eth')?.price?.low)
  await openAndSupply(c, signer => ({ action: 'Open account', signer }), 'usdt.eth', 'USDT', '20000')
  const terms = { collateral: '0.95', collateralPool: 'eth', amount: String(Math.round(price * 0.48)), pool: 'usdt.eth' }
  const id = await openAndSupply(c, signer => ({ action: 'Open loan', signer, to: signer, refundTo: signer, ...terms }), 'eth', 'ETH', '1')
  const factor = async () => Number((await account(c, id)).health.healthFactorShown)
  const initial = await until('the debt', factor)
  assert.ok(initial > 1.5, 'the loan needs no warning until the price falls')
  const lowerTo = (target: number) => command('price', { asset: 'ETH', price: String(Math.round((price * target) / initial)) })

  // This notifier has no bot, so one is added to its answer.
  const loan = await visit(`#/loan/${id}`, {}, async page => {
    await page.route('**/v1/channels', async route => {
      const response = await route.fetch()
      await route.fulfill({ response, json: { ...(await response.json()), telegram: 'example_bot' } })
    })
  })
  let { page } = loan
  assert.equal(await page.getByRole('link', { name: 'Warn me on Telegram' }).getAttribute('href'), `https://t.me/example_bot?start=${id}`)
  for (const [domain, answer] of Object.entries({ 'example.com': 'Check the email address', 'example.org': 'Check your inbox' })) {
    await page.getByLabel('Email address').fill(`hushhush+loan@${domain}`)
    await button(page, 'Warn me by email').click()
    await page.getByText(answer).waitFor()
  }
  await assertAccessible(page)
  await picture(page, 'subscribe', true)
  await page.goto((await mail(/confirm/)).Text.match(/http\S+/)?.[0] ?? '')
  await assertAccessible(page)
  await picture(page, 'confirm')
  assert.equal((await health()).subscriptions, 0)
  await button(page, 'Confirm').click()
  await heading(page, /Warnings are on/)
  await loan.done()

  await lowerTo(1.38)
  const warning = await mail(/below 1\.5/)
  assert.equal(warning.To[0]?.Address, 'hushhush+loan@example.org')
  assert.ok(warning.Text.includes(`${origin}/#/loan/${id}`) && !warning.Text.includes('"coffer'), warning.Text)
  assert.equal(warning.ListUnsubscribe.HeaderPost, 'List-Unsubscribe=One-Click')
  assert.equal(warning.ListUnsubscribe.Errors, '')

  first.kill('SIGKILL')
  await once(first, 'exit')
  await lowerTo(1.17)
  await until('the second fall', async () => (await factor()) < 1.2)
  const later = await visit(`#/loan/${id}`)
  page = later.page
  await page.getByText('The notifier is unavailable').waitFor()
  await startNotifier()
  await mail(/below 1\.2/)

  await page.goto(warning.ListUnsubscribe.Links[0] ?? '')
  assert.equal((await health()).subscriptions, 1)
  await button(page, 'Unsubscribe').click()
  await heading(page, /Warnings are off/)
  assert.equal((await health()).subscriptions, 0)
  assert.match(log, /the mail server answered with code 5/)
  assert.doesNotMatch(log, /hushhush/)

  await page.route('**/_/start.json', async route => route.fulfill({ json: { ...(await (await route.fetch()).json()), notifier: '' } }))
  await page.goto(`${origin}/#/loan/${id}`)
  await page.getByText('By Telegram or email', { exact: true }).click()
  await page.getByText(`coffer notify ${id} --api http://127.0.0.1:`).waitFor()
  await picture(page, 'no-notifier', true)
  await later.done()
})
