import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Asset, connect, submit, toUnits } from '../src/index.js'
import { linkedAddress } from '../src/link.js'
import { Cluster, pin } from './mock.js'

const to = '7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv'
const mint = 'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v'
const sol: Asset = { id: 'sol', symbol: 'SOL', decimals: 9, chain: 'sol', caip2: 'solana:test', token: '', stable: false, pool: true }
const usdc: Asset = { ...sol, id: 'usdc.sol', symbol: 'USDC', decimals: 6, token: mint }

test('an amount may end with a point', () => {
  assert.equal(toUnits('1000.', 6), 1_000_000_000n)
  for (const text of ['.', '1..', '.5']) assert.throws(() => toUnits(text, 6), /is not a valid amount/)
})

test('a Solana Pay link gives its address if it asks for what is paid', () => {
  assert.equal(linkedAddress(`solana:${to}`, usdc, '5'), to)
  assert.equal(linkedAddress(`solana:${to}?amount=0.50&label=A%20shop`, sol, '0.5'), to)
  assert.equal(linkedAddress(`solana:${to}?amount=5&spl-token=${mint}`, usdc, '5.'), to)
  assert.equal(linkedAddress(`solana:test:${to}`, sol, '1'), `solana:test:${to}`)
  for (const [query, asset, cause] of [
    [`amount=6&spl-token=${mint}`, usdc, /asks for 6 USDC/],
    [`spl-token=${mint}`, sol, /not for SOL/],
    [`spl-token=${to}`, usdc, /not for USDC/],
    ['amount=5', usdc, /asks for SOL/],
    ['amount=5&amount=6', sol, /exactly one value/],
    ['memo=17', sol, /cannot attach a memo/],
    [`reference=${mint}`, sol, /needs a reference/],
    ['', { ...sol, caip2: 'eip155:1' }, /must be on eip155:1/],
  ] as const) {
    assert.throws(() => linkedAddress(`solana:${to}?${query}`, asset, '5'), cause)
  }
  assert.throws(() => linkedAddress('solana:https://shop.example/pay', sol), /contains no address/)
})

test('consent to a doubtful payee is sent only when it is given', async t => {
  const cluster = new Cluster()
  const c = await connect({ nodes: [(await cluster.add(t)).url], pin })
  const fetched = t.mock.method(globalThis, 'fetch')
  for (const [nonce, allowDoubtfulPayee] of [false, true].entries()) {
    const text = `Action: Withdraw\nAccount: a\nNonce: ${nonce}\n`
    await submit(c, { text }, { scheme: 'solana', signature: 'good' }, { allowDoubtfulPayee })
    const posted = JSON.parse(String(fetched.mock.calls.at(-1)?.arguments[1]?.body))
    assert.equal(posted.allowDoubtfulPayee, allowDoubtfulPayee || undefined)
  }
})
