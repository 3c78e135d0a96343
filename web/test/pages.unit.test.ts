// Renders components to text without a browser. The connection to the cluster is replaced by prepared readings.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { health, type Pool, soldBelow } from 'coffer-sdk'
import { createServer } from 'vite'
import { conditionsOf } from '../src/escrow/checks.ts'

const cluster = `
  export const net = { guardians: [], now: 0 }, readings = []
  export const live = () => readings.shift() ?? {}, pools = () => ({}), silent = () => false, oldestReading = () => 0`
/** Text has no events, so this form hands `c.onForm` a function that checks its boxes and submits it. `c` also lists the wallet's loans. */
const confirmForm = readFileSync('src/escrow/Confirm.svelte', 'utf8')
  .replace('escrowsOf(', 'c.escrowsOf(')
  .replace('</script>', `c.onForm?.(() => { understands = recognizes = true; return submit(new Event('submit')) })</script>`)
const vite = await createServer({
  server: { middlewareMode: true, ws: false, watch: null },
  optimizeDeps: { noDiscovery: true },
  logLevel: 'error',
  plugins: [
    { name: 'cluster', enforce: 'pre', load: id => (id.endsWith('/cluster.svelte.ts') ? cluster : undefined) },
    { name: 'confirm', enforce: 'pre', load: id => (id.endsWith('/escrow/Confirm.svelte') ? confirmForm : undefined) },
  ],
})
after(() => vite.close())
const storage = { getItem: () => null }
Object.assign(globalThis, { location: new URL('http://127.0.0.1/'), addEventListener() {}, sessionStorage: storage, localStorage: storage })
// The app's timers would keep the process running.
Object.assign(globalThis, { setInterval() {} })
const load = (file: string) => vite.ssrLoadModule(`/src/${file}`)
const { net, readings } = await load('lib/cluster.svelte.ts')
const { render } = await vite.ssrLoadModule('svelte/server')

/** `snapshots` are the results of the component's calls of `live`, in order. */
async function textOf(file: string, props: object, ...snapshots: object[]): Promise<string> {
  const component = (await load(file)).default
  readings.splice(0, readings.length, ...snapshots)
  return render(component, { props })
    .body.replace(/<input type="checkbox"[^>]* checked[^>]*>/g, '[x]')
    .replace(/<[^>]*>/g, '')
    .replace(/\s+/g, ' ')
}

const [{ terms }] = JSON.parse(readFileSync('../node/api/client/escrowwallet/testdata/vectors.json', 'utf8'))
const pool = (id: string, symbol: string, decimals: number, usd: string) =>
  ({
    ...{ id, symbol, decimals, chain: id.slice(-3), active: true, stable: usd === '1', price: { low: usd, high: usd } },
    ...{ ltvBps: 7500, liquidationThresholdBps: 8000, bonusBps: 500, payoutFee: { fee: '0' }, cash: '0', borrowApy: '0' },
    ...{ blocks: [], minBorrow: '0', minWithdraw: '0' },
  }) as unknown as Pool
const [btc, usdt] = [pool('btc', 'BTC', 8, '50000'), pool('usdt.eth', 'USDT', 6, '1')]
const pools = [btc, usdt]
const c = { nodes: [''], pin: { chains: {} }, assets: { btc, 'usdt.eth': usdt } }

test('a node cannot replace the pinned guardians with typed keys by calling a loan active', async () => {
  const { wallet } = await load('lib/wallet.svelte.ts')
  wallet.current = { signer: 'owner' }
  const form = (phase: string) => textOf('escrow/Confirm.svelte', { c, loan: { terms, phase, signer: 'owner' } })
  assert.match(await form('ACTIVE'), /Public keys of the guardians/)
  net.guardians = [{ key: 'ab'.repeat(32) }]
  const forms = [await form('WAITING'), await form('ACTIVE')]
  wallet.current = undefined
  for (const text of forms) assert.doesNotMatch(text, /Public keys of the guardians/)
})

test('the borrow form names the price at which a debt in bitcoin is liquidated', async () => {
  const [held, owed] = [[{ pool: usdt, amount: '10000' }], [{ pool: btc, amount: '0.1' }]]
  const figures = { collateral: '10000', borrowed: '0.1', estimate: health(held, owed), sold: soldBelow(held, owed) }
  assert.match(await textOf('parts/LoanOverview.svelte', { give: usdt, take: btc, quote: {}, ...figures }), /BTC is above \$80,000/)
})

test('the loan page drops a summary that it can no longer refresh', async () => {
  const loan = { phase: 'GRANTED', collateral: '0.5', collateralPool: 'btc', amount: '10000', pool: 'usdt.eth' }
  const data = {
    at: 0,
    value: { c, pools, activities: [], account: { loan, claimables: [], health: { positions: [], healthFactor: null } } },
  }
  const value = { complete: true, sales: [], balances: [{ side: 'debt', pool: usdt.id, lines: [{ kind: 'borrowed', amount: '10000' }] }] }
  assert.match(await textOf('pages/Loan.svelte', {}, data, { value }), /Owed now/)
  assert.doesNotMatch(await textOf('pages/Loan.svelte', {}, data, { value, failed: new Error() }), /Owed now/)
})

const offer = {
  ...{ ...terms, height: 500, pools: [usdt.id], byPool: [], feeReserve: '0', minCoin: '0', roomUsd: '0', maxLoanUsd: '0' },
  ...{ ltvBps: 6000, liquidationThresholdBps: 7500, liquidationBonusBps: 10_800 },
}

test('the risks of an escrow count as read only for the conditions that were shown', async () => {
  const { draft } = await load('lib/draft.svelte.ts')
  draft('escrow checks', {}).read = conditionsOf(offer)
  const isRead = async (changes: object) =>
    /\[x\] I have read/.test(await textOf('escrow/Open.svelte', {}, { value: { pools, offer: { ...offer, ...changes } } }))
  assert.ok(await isRead({ height: 501 }))
  for (const field of ['quorum', 'rateLimitBps', 'liquidationBonusBps', 'liquidationThresholdBps', 'feeRate'])
    assert.ok(!(await isRead({ [field]: offer[field] + 1 })), field)
})

test('the escrow form says that every release needs the wallet, and that the loan cannot grow', async () => {
  const text = await textOf('escrow/Open.svelte', {}, { value: { pools, offer } })
  assert.match(text, /not extend or borrow more.*You need this wallet to get your bitcoin back/)
})

test('terms that a node changes during the check of the owner do not count as confirmed', async () => {
  const [{ wallet }, { draft }] = [await load('lib/wallet.svelte.ts'), await load('lib/draft.svelte.ts')]
  wallet.current = { signer: 'owner' }
  net.guardians = terms.guardians.map((key: string) => ({ key }))
  draft(`confirm ${terms.account}`, {}).height = String(terms.openedHeight)
  const loan = { terms, account: terms.account, signer: 'owner' }
  async function escrowsOf() {
    loan.terms = { ...terms, refundTo: 'another address' }
    return [loan.account]
  }
  const forms: (() => Promise<void>)[] = []
  const confirmed: string[] = []
  await textOf('escrow/Confirm.svelte', {
    c: { ...c, escrowsOf, onForm: (submit: () => Promise<void>) => forms.push(submit) },
    loan,
    verify: ({ signed }: { signed: { refundTo: string } }) => confirmed.push(signed.refundTo),
  })
  await forms[0]?.()
  wallet.current = undefined
  assert.deepEqual(confirmed, [terms.refundTo])
})
