// What the parts of a loan advise in awkward states. They are rendered to text, with prepared readings in place of the cluster.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, beforeEach, test } from 'node:test'
import { health, type Pool } from 'coffer-sdk'
import { createServer } from 'vite'

const cluster = `
  export const net = { guardians: [], now: Date.now(), pinned: true }, readings = []
  export const live = () => readings.shift() ?? {}, pools = () => ({}), silent = () => false, oldestReading = () => 0`
/** Text is rendered at once, so the slip gets an address that is already derived. */
const slip = readFileSync('src/parts/Slip.svelte', 'utf8').replace(
  'untrack(() => load(c, account, pool, purpose))',
  `({ address: 'bc1qaddress', qr: () => ({}), to: { account, asset: c.assets[pool], purpose, address: 'bc1qaddress' } })`,
)
const stubs = {
  '/cluster.svelte.ts': cluster,
  '/parts/Slip.svelte': slip,
  '/parts/Qr.svelte': '<i></i>',
  '/parts/AccountDetails.svelte': '<i></i>',
}
const vite = await createServer({
  server: { middlewareMode: true, ws: false, watch: null },
  optimizeDeps: { noDiscovery: true },
  logLevel: 'error',
  plugins: [{ name: 'stubs', enforce: 'pre', load: id => Object.entries(stubs).find(([end]) => id.endsWith(end))?.[1] }],
})
after(() => vite.close())
const kept = new Map<string, string>()
const storage = { getItem: (k: string) => kept.get(k) ?? null, setItem: kept.set.bind(kept), removeItem: kept.delete.bind(kept) }
Object.assign(globalThis, { location: new URL('http://127.0.0.1/'), addEventListener() {}, sessionStorage: storage, localStorage: storage })
Object.assign(globalThis, { setInterval() {} })
beforeEach(() => kept.clear())
const load = (file: string) => vite.ssrLoadModule(`/src/${file}`)
const { net, readings } = await load('lib/cluster.svelte.ts')
const { render } = await vite.ssrLoadModule('svelte/server')
const { noteLink, forgetLink, openedLinks } = await load('lib/opened-link.svelte.ts')

async function htmlOf(file: string, props: object, ...snapshots: object[]): Promise<string> {
  const component = (await load(file)).default
  readings.splice(0, readings.length, ...snapshots)
  return render(component, { props }).body.replace(/<!--.*?-->/g, '')
}
const plain = (html: string) => html.replace(/<[^>]*>/g, '').replace(/\s+/g, ' ')
const textOf = async (file: string, props: object, ...snapshots: object[]) => plain(await htmlOf(file, props, ...snapshots))

const pool = (id: string, symbol: string, decimals: number, usd: string, more = {}) =>
  ({
    ...{ id, symbol, decimals, chain: id.slice(-3), active: true, stable: usd === '1', price: { low: usd, high: usd } },
    ...{ ltvBps: 7500, liquidationThresholdBps: 8000, bonusBps: 500, blocks: [], minDeposit: '0', ...more },
  }) as unknown as Pool
const btc = pool('btc', 'BTC', 8, '45000')
const usdt = pool('usdt.eth', 'USDT', 6, '1', { depositFee: '3' })
const halted = { ...usdt, blocks: [{ operation: 'borrow', code: 'HALTED' }] }
const assets = {
  btc: { ...btc, token: '', caip2: 'bip122:000000000019d6689c085ae165831e93' },
  'usdt.eth': { ...usdt, token: '0x01', caip2: 'eip155:1' },
}
const c = { nodes: [''], pin: { chains: {} }, assets }
net.client = c
const id = 'ab'.repeat(16)

/** 7,400 USDT against 0.2 BTC, with a health factor of 0.97. */
function loan({ incoming = '0', fullRepay = '7405' } = {}, more = {}) {
  const positions = [
    { ...btc, pool: 'btc', supplied: '0.2', collateral: '0.2', owed: '0', suppliedValue: '9000', owedValue: '0' },
    { ...usdt, pool: usdt.id, supplied: '0', collateral: '0', owed: '7400', owedValue: '7400', fullRepay, repayment: { incoming } },
  ]
  const estimate = health([{ pool: btc, amount: '0.2' }], [{ pool: usdt, amount: '7400' }])
  return { id, opened: '2027-01-01T00:00:00Z', controllers: [], claimables: [], offers: [], health: { ...estimate, positions }, ...more }
}
const actions = (account: object, debt: object, activities: object[] = []) =>
  textOf('parts/LoanActions.svelte', { account, activities, pools: [btc, debt], debt, collateral: btc, open: '', onopen() {} })
const reminded = (activities: object[]) => openedLinks(id, activities).map((link: { amount: string }) => link.amount)
const seen = (amount: string) => ({ kind: 'supply', pool: 'btc', state: 'SEEN', amount })

test('a repayment that a halt holds back is not asked for a second time', async () => {
  assert.match(await actions(loan(), halted), /Repay 2,?640 USDT/)
  assert.doesNotMatch(await actions(loan({ incoming: '2640', fullRepay: '4765' }), halted), /Repay 2,?640 USDT/)
})

test('collateral that an outage holds back is not asked for again', async () => {
  const props = { account: loan(), activities: [seen('0.111')], pools: [btc, halted], debt: halted, collateral: btc, open: '' }
  const html = await htmlOf('parts/LoanActions.svelte', props, { value: { chains: [{ name: 'btc', stalled: true }] } })
  assert.doesNotMatch(plain(html), /Add 0\.111 BTC/)
})

test('a held repayment does not hide that the collateral just sent will count', async () => {
  const text = await actions(loan({ incoming: '2640', fullRepay: '4765' }), halted, [seen('0.111')])
  assert.match(text, /raises the health factor/)
})

test('a due escrow loan is not called covered while the node asks for more', async () => {
  const account = loan({ incoming: '7403.001', fullRepay: '8' }, { escrow: { height: 100, dueHeight: 100 } })
  account.health.positions.shift()
  const text = await actions(account, usdt)
  assert.doesNotMatch(text, /covers the debt/)
  assert.match(text, /Repay 8 USDT/)
})

test('one node cannot present a stranger’s loan as the user’s own on the account page', async () => {
  const { wallet } = await load('lib/wallet.svelte.ts')
  wallet.current = { signer: 'eip155:1:0xvictim' }
  // The node leaves out `loan`, and names the visitor's wallet as a controller.
  const holdings = [{ account: loan({}, { controllers: [wallet.current.signer] }), activities: [] }]
  const data = { at: Date.now(), value: { c, pools: [btc, usdt], holdings, pruned: [] } }
  const text = await textOf('parts/Dashboard.svelte', { subject: id, withRemembered: false }, data).finally(() => {
    wallet.current = undefined
  })
  assert.doesNotMatch(text, /You have|your supply/)
  assert.match(text, /Pay only if.*Add 0\.111 BTC/)
})

test('a link that was followed does not become the main action again when the price moves', async () => {
  noteLink(id, { pool: 'btc', purpose: 'supply', amount: '0.111' }, [])
  const link = async (amount: string) =>
    (await htmlOf('parts/Slip.svelte', { c, account: id, pool: 'btc', purpose: 'supply', amount, activities: [] })).match(
      /<a [^>]*href="bitcoin:[^>]*>/,
    )?.[0] ?? assert.fail('no link')
  assert.doesNotMatch(await link('0.111'), /main/)
  assert.doesNotMatch(await link('0.112'), /main/)
})

test('declining a second link keeps the reminder of the first, which was paid', () => {
  noteLink(id, { pool: 'btc', purpose: 'supply', amount: '0.111' }, [])
  noteLink(id, { pool: 'eth', purpose: 'repay', amount: '1' }, [])
  forgetLink(id, openedLinks(id, [])[1])
  assert.deepEqual(reminded([]), ['0.111'])
})

test('two taps and one payment leave no reminder', () => {
  for (const amount of ['0.111', '0.112']) noteLink(id, { pool: 'btc', purpose: 'supply', amount }, [])
  assert.deepEqual([reminded([]), reminded([seen('0.112')])], [['0.112'], []])
})

test('opening a link again renews its reminder', t => {
  const open = () => noteLink(id, { pool: 'btc', purpose: 'supply', amount: '0.111' }, [])
  t.mock.timers.enable({ apis: ['Date'], now: net.now - 86_000_000 })
  open()
  t.mock.timers.setTime(net.now)
  open()
  assert.equal(openedLinks(id, [])[0].at, net.now)
})

test('a small transfer that a halt holds back does not replace the rescue', async () => {
  const account = loan({ incoming: '10', fullRepay: '7395' }, { escrow: { height: 100, dueHeight: 100 } })
  const text = await actions(account, halted)
  assert.match(text, /Repay 7395 USDT/)
  assert.doesNotMatch(text, /Track your transfer/)
})

test('a small supply in a pool that pays interest is not told that nobody borrows', async () => {
  const position = { ...btc, pool: 'btc', supplied: '0.0005', supplyApy: '0.0001' }
  assert.doesNotMatch(await textOf('parts/Earned.svelte', { position }), /once others borrow/)
})

test('a row of the reserves that reports missing coins holds less than it must', async () => {
  const { reservesOf } = await load('lib/reserves.ts')
  // On Ethereum, the ledger requires the books and the unattributed coins: 100 + 5 − 102 = 3 are missing.
  const custody = { books: '100', mustHold: '105', leaving: '0', amount: '102', missing: '3' }
  const { required } = reservesOf(custody, { decimals: 6, deficit: '0' }, 0)
  assert.ok(Number(required) > Number(custody.amount), `Must be held ${required}, held ${custody.amount}, ${custody.missing} missing`)
})
