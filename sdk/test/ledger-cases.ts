/** The cases of TestSDKOnTheLedger in node/api/client, whose test server has four extra routes. */
import assert from 'node:assert/strict'
import { type Ask, accountOf, connect, type Prepared, prepare, submit } from '../src/index.js'
import { testWallet } from './wallet.js'

const [name = '', node = '', second = '', pin = ''] = process.argv.slice(2)
const wallet = testWallet()
const { signer } = wallet
const c = await connect({ nodes: name === 'silentNode' ? [node, second] : [node], pin: JSON.parse(pin) })
const finish = async (p: Prepared) => submit(c, p, await wallet.sign(p.text), { patience: 1 })
const send = async (ask: Ask, idempotencyKey = '') =>
  finish(await prepare(c, ask, { idempotencyKey, signal: AbortSignal.timeout(/^(far|old)Nonce/.test(name) ? 5000 : 60_000) }))
const behave = (query = '') => fetch(`${node}/conduct?${query}`)
const loans = async () => (await fetch(`${node}/count`)).json()
const loan = (amount: string): Ask => ({
  action: 'Borrow',
  signer,
  pool: 'usdt.eth',
  amount,
  to: '0x71C7656EC7ab88b098defB751B7401B5f6d8976F',
  maxFee: '5',
})
await send({ action: 'Open account', signer })
await fetch(`${node}/fund?id=${accountOf(c, signer)}`)

/** Has the node hold back a loan of 100 and reject it. Then it prepares several loans at once. */
async function afterRejection(...amounts: string[]): Promise<Prepared[]> {
  await behave('holds&answer=EXPIRED')
  await assert.rejects(send(loan('100')), { code: 'EXPIRED' })
  await behave()
  return Promise.all(amounts.map(amount => prepare(c, loan(amount))))
}

async function paysAll(...amounts: string[]): Promise<void> {
  for (const p of await afterRejection(...amounts)) await finish(p)
  assert.equal(await loans(), amounts.length)
}

const farNonce = 'holds&answer=BAD_NONCE&nonce=1000000000'

/** Follows the error's advice more often than the largest permitted gap needs. */
async function paysAtAnHonestNode(): Promise<void> {
  await behave()
  for (let i = 0; i < 20; i++) {
    if (await send(loan('100')).catch(() => false)) return
    await send({ action: 'Cancel', signer })
  }
  await send(loan('100'))
}

async function cancel(times: number): Promise<void> {
  for (let i = 0; i < times; i++) await send({ action: 'Cancel', signer })
}

const cases: Record<string, () => Promise<void>> = {
  async farNonceAfterRepayment() {
    await behave(farNonce)
    await assert.rejects(send({ action: 'Repay from supply', signer, pool: 'btc', amount: '0.1' }))
    await assert.rejects(send(loan('100')))
    await paysAtAnHonestNode()
  },

  async relayedGarbage() {
    const form = new AbortController()
    const text = (await prepare(c, loan('100'), form)).text.replace('Nonce: 1\n', 'Nonce: 1000000000\n')
    form.abort()
    await assert.rejects(submit(c, { text }, { scheme: 'eip191', signature: '00' }))
    await paysAtAnHonestNode()
  },

  /** Submitting an executed message again returns its result, as in 0.5.0. The node is honest. */
  async resentSuccess() {
    const first = await prepare(c, loan('100'))
    const { outflow } = await finish(first)
    await assert.rejects(send(loan('1000000')))
    assert.equal((await finish(first)).outflow, outflow)
  },

  /** The user was told of the first payment long ago, so its result does not answer a new one. */
  async oldResult() {
    await behave('answer=lost')
    await assert.rejects(send(loan('100')))
    await behave()
    await assert.rejects(send(loan('101')), { code: 'ALREADY_DONE' })
    for (let i = 0; i < 20; i++) await send(i < 3 ? loan(`${200 + i}`) : { action: 'Cancel', signer })
    const result = await send(loan('100')).catch(e => e.result)
    assert.ok(!result || (await loans()) === 5, `nothing was paid, but the caller got the result of nonce ${result?.nonce}`)
  },

  async farNonceThroughAfter() {
    await behave(farNonce)
    const other = await connect({ nodes: [node], pin: c.pin })
    const after = await prepare(other, { action: 'Repay from supply', signer, pool: 'btc', amount: '0.1' })
    await behave()
    const p = await prepare(c, { ...loan('100'), after })
    await behave(farNonce.replace(/0$/, '1'))
    await assert.rejects(finish(p))
    await paysAtAnHonestNode()
  },

  /** Resubmitting an old message must not close the record of a newer one. The node is honest. */
  async oldMessage() {
    const first = await prepare(c, loan('200'))
    await finish(first)
    await cancel(17)
    await behave('answer=lost')
    await assert.rejects(send(loan('100'), 'invoice'))
    await behave()
    await assert.rejects(finish(first))
    for (let i = 0; i < 2; i++) await assert.rejects(send(loan('100'), 'invoice'), { code: 'ALREADY_DONE' })
    assert.equal(await loans(), 2)
  },

  /** The node reports the nonce of an earlier payment with the same terms. */
  async adoptedPayment() {
    await send(loan('100'))
    await behave('nonce=-1')
    await assert.rejects(send(loan('100'), 'invoice'))
    await behave()
    await send(loan('100'), 'invoice')
    assert.equal(await loans(), 2)
  },

  async oldNonce() {
    await cancel(20)
    await send(loan('200'))
    await behave('holds&answer=OK&nonce=-20')
    await assert.rejects(send(loan('100'), 'invoice'))
    await behave()
    await send(loan('100'), 'invoice')
    assert.equal(await loans(), 2)
  },

  /** The node is honest. The program checks that its account is open, as the example in docs/build/README.md does. */
  async openAccountKeepsKey() {
    await cancel(17)
    await send(loan('100'), 'invoice')
    await prepare(c, { action: 'Open account', signer })
    await send(loan('100'), 'invoice').catch(() => undefined)
    assert.equal(await loans(), 1)
  },

  async openAccountKeepsRecord() {
    await cancel(17)
    await behave('answer=lost')
    await assert.rejects(send(loan('100')))
    await behave()
    await prepare(c, { action: 'Open account', signer })
    await send(loan('100')).catch(() => undefined)
    assert.equal(await loans(), 1)
  },

  sameTerms: () => paysAll('200', '200'),
  otherTerms: () => paysAll('200', '300'),

  async followingRetry() {
    const [other, retry] = await afterRejection('200', '101')
    await fetch(`${node}/deliver`)
    await assert.rejects(finish(other!), { code: 'BAD_NONCE' })
    await assert.rejects(finish(retry!), { code: 'ALREADY_DONE' })
    assert.equal(await loans(), 1)
  },

  /** The signal of `prepare` frees the nonce while the wallet signs, as a restart or a rejected preview would. */
  async retryWithoutItsTurn() {
    await afterRejection('200')
    const deadline = new AbortController()
    const retry = await prepare(c, loan('100'), deadline)
    deadline.abort()
    await fetch(`${node}/deliver`)
    await assert.rejects(finish(retry), { code: 'ALREADY_DONE' })
    assert.equal(await loans(), 1)
  },

  async badSignature() {
    await behave('holds&answer=BAD_SIGNATURE')
    await assert.rejects(send(loan('100')), { code: 'BAD_SIGNATURE' })
    await behave()
    assert.equal((await send(loan('100'))).nonce, 1)
    await fetch(`${node}/deliver`)
    assert.equal(await loans(), 1)
  },

  async withdrawMax() {
    const all = { action: 'Withdraw', signer, pool: 'btc', amount: 'max', to: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080' } as const
    await send(all, 'all')
    await assert.rejects(send(all, 'all'), { code: 'ALREADY_DONE' })
  },

  /** One node never sends a proof. A false success must be noticed before its result leaves the row. */
  async silentNode() {
    const real = fetch
    globalThis.fetch = (url, init) =>
      String(url).startsWith(second) && String(url).endsWith('/proof')
        ? new Promise((_, reject) => init?.signal?.addEventListener('abort', () => reject(init.signal?.reason)))
        : real(url, init)
    await behave('holds&answer=OK')
    await send(loan('100'), 'invoice')
    await behave()
    for (let i = 0; i < 12; i++) await send(loan(`${101 + i}`), `later ${i}`)
    await cancel(6)
    await send(loan('100'), 'invoice')
    assert.equal(await loans(), 13)
  },
}
await cases[name]!()
process.exit(0)
