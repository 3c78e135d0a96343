/** The cases of TestSDKRepetitions in node/api/client. */
import assert from 'node:assert/strict'
import { type Ask, accountOf, type Coffer, connect, type Prepared, prepare, submit } from '../src/index.js'
import { testWallet } from './wallet.js'

const [name = '', pin = '', ...nodes] = process.argv.slice(2)
const wallet = testWallet()
const { signer } = wallet
let stored = ''
const payments = {
  update(change: (text: string) => string) {
    stored = change(stored)
  },
}
const tab = (count = 1) => connect({ nodes: nodes.slice(0, count), pin: JSON.parse(pin), payments })
const c = await tab(/LogIndex|^back/.test(name) ? 4 : 1)
const finish = async (at: Coffer, p: Prepared, options = {}) => submit(at, p, await wallet.sign(p.text), options)
const send = async (ask: Ask, idempotencyKey = '', at = c) => finish(at, await prepare(at, ask, { idempotencyKey }))
const to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const loan = (amount: string): Ask => ({ action: 'Borrow', signer, pool: 'usdt.eth', amount, to, maxFee: '5' })
const account = accountOf(c, signer)
const real = fetch
const payouts = async () =>
  ((await (await real(`${nodes[0]}/v1/accounts/${account}/outflows`)).json()) as { outflows: { gross: string }[] }).outflows
const loans = async () => (await payouts()).length
await send({ action: 'Open account', signer })
await fetch(`${nodes[0]}/fund?id=${account}`)

type Post = (deliver: () => Promise<Response>, init?: RequestInit) => Promise<Response>
let onPost: Post | undefined // It replaces the answer to the next submission only.
let shift = 0
globalThis.fetch = async (url, init) => {
  const fault = onPost
  if (fault && String(url).includes('/v1/requests?')) {
    onPost = undefined
    return fault(() => real(url, { ...init, signal: null }), init)
  }
  const answer = await real(url, init)
  if (!shift || !String(url).includes(`/v1/accounts/${account}?`)) return answer
  const row = (await answer.json()) as { nextNonce: number }
  return Response.json({ ...row, nextNonce: row.nextNonce + shift })
}
const rejection = (code: string) => Response.json({ status: 409, code, retryable: false }, { status: 409 })
const success = (logIndex: number) => Response.json({ phase: 'applied', code: 'OK', logIndex, outflow: 1 })

/** Makes the calls of Sign.svelte. One response is lost, and the user chooses Back while the button says "Submitting". */
async function backWhileSubmitting(): Promise<void> {
  const shown = new AbortController()
  const first = await prepare(c, loan('100'), { signal: shown.signal })
  await new Promise<void>(executed => {
    onPost = async (deliver, init) => {
      await deliver()
      executed()
      return new Promise((_, reject) => init?.signal?.addEventListener('abort', () => reject(init.signal?.reason)))
    }
    finish(c, first, { signal: shown.signal }).catch(() => undefined)
  })
  shown.abort()
  await new Promise(resolve => setTimeout(resolve, 1000))
  await send(loan('100')).catch(() => undefined)
  assert.equal(await loans(), 1)
}

async function repeatsAfter(logIndex: number): Promise<void> {
  onPost = async () => success(logIndex)
  await send(loan('100'), 'invoice')
  await send(loan('100'), 'invoice')
  assert.equal(await loans(), 1)
}

const cases: Record<string, () => Promise<void>> = {
  backWhileSubmitting,
  falseLogIndex: () => repeatsAfter(2 ** 40),
  unreadableLogIndex: () => repeatsAfter(1e30),

  /** One tab shows the message. The same payment fails in a second tab, and the user returns to the first. */
  async olderTab() {
    const shown = await prepare(c, loan('100'))
    let held = async (): Promise<unknown> => undefined
    shift = 1
    onPost = async deliver => {
      held = deliver
      return rejection('HEALTH_FACTOR')
    }
    await assert.rejects(send(loan('100'), '', await tab()), { code: 'HEALTH_FACTOR' })
    shift = 0
    await finish(c, shown).catch(() => undefined)
    await held()
    assert.ok((await loans()) <= 1, `the account has ${await loans()} loans`)
  },

  async otherSuccess() {
    onPost = deliver => deliver().then(() => rejection('HEALTH_FACTOR'))
    await assert.rejects(send(loan('100')), { code: 'HEALTH_FACTOR' })
    const repay: Ask = { action: 'Repay from supply', signer, pool: 'btc', amount: '0.1' }
    ;[shift, onPost] = [8, async () => rejection('BAD_NONCE')]
    await assert.rejects(send(repay), { code: 'BAD_NONCE' })
    ;[shift, onPost] = [-1, async () => success(1)]
    await send(repay)
    shift = 0
    await send(loan('99')).catch(() => undefined)
    assert.equal(await loans(), 1)
  },

  /** A proxy times out, and forwards the message late. The signal with which the second was prepared has run out. */
  async ownNonce() {
    const deadline = new AbortController()
    const first = await prepare(c, loan('100'), { idempotencyKey: 'invoice' })
    const second = await prepare(c, loan('200'), deadline)
    deadline.abort()
    let late = async (): Promise<unknown> => undefined
    onPost = async deliver => {
      late = deliver
      return new Response('Gateway Timeout', { status: 504 })
    }
    await assert.rejects(finish(c, first, { patience: 0 }), { code: 'NO_ANSWER' })
    await finish(c, second, { patience: 0 }).catch(() => undefined)
    await late()
    await finish(c, second).catch(() => undefined)
    await send(loan('100'), 'invoice').catch(() => undefined)
    assert.equal((await payouts()).filter(o => o.gross === '100000000').length, 1)
  },

  /** Two prepared messages are submitted after a reload, the later one first. */
  async outOfOrder() {
    const [first, second] = [await prepare(c, loan('100')), await prepare(c, loan('200'))]
    const reloaded = await tab()
    await assert.rejects(finish(reloaded, second, { patience: 0 }), { code: 'BAD_NONCE' })
    await finish(reloaded, first)
    await finish(reloaded, second)
    assert.equal(await loans(), 2)
  },
}
await cases[name]!().catch(e => {
  console.error(e.code, e.message)
  process.exit(1)
})
process.exit(0)
