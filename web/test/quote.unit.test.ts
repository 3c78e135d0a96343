import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Coffer, textId } from 'coffer-sdk'
import { Traffic } from 'coffer-sdk/traffic.ts'
import { Turns } from 'coffer-sdk/turns.ts'
import { quote } from '../src/lib/quote.ts'

const node = 'http://127.0.0.1:7001'
const signer = 'eip155:1337:0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf'

test('a quote reports that an unanswered request was executed, even if the pools cannot be read', async t => {
  const text = `Action: Withdraw\nSigner: ${signer}\n`
  const open = new Map([[textId(text), { text, signed: { scheme: 'eip191', signature: '0x' } }]])
  const link = { at: 0, seen: 0, open, vouched: new Map([[node, Promise.resolve()]]), traffic: new Traffic(), turns: new Turns() }
  const c = { nodes: [node], assets: {}, signers: [], link } as unknown as Coffer
  // The connection returns in time for the second attempt to submit the request.
  let posts = 0
  t.mock.method(globalThis, 'fetch', async (url: string) => {
    if (!url.includes('/v1/requests') || ++posts < 2) throw new Error('the network is down')
    return Response.json({ phase: 'applied', code: 'OK', logIndex: 7 })
  })
  const ask = { action: 'Withdraw', signer, pool: 'eth', amount: '1', to: signer } as const
  const error = await quote(c, ask, new AbortController().signal).catch(e => e)
  await link.turns.inLine(signer, async () => assert.equal(open.size, 0, 'the SDK does not warn again'))
  assert.equal(error.code, 'ALREADY_DONE')
})
