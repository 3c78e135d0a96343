import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Coffer, textId } from 'coffer-sdk'
import { attemptOf, Payments } from 'coffer-sdk/payment-record.ts'
import { Traffic } from 'coffer-sdk/traffic.ts'
import { Turns } from 'coffer-sdk/turns.ts'
import { certify, genesisHash } from '../../sdk/test/certified.ts'
import { payments } from '../src/lib/payments.ts'
import { quote } from '../src/lib/quote.ts'

const node = 'http://127.0.0.1:7001'
const signer = 'eip155:1337:0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf'
const [account, cluster] = ['ab'.repeat(16), `coffer-test/${'cd'.repeat(16)}`]

test('a quote reports that an unanswered request was executed, even if neither the pools nor the storage can be used', async t => {
  const text = `\nAction: Withdraw\nAccount: ${account}\nSigner: ${signer}\nCluster: ${cluster}\nNonce: 1\n`
  await assert.rejects(new Payments(payments).sending(attemptOf({ text }), true, () => Promise.reject(new Error('the response is lost'))))

  const vouched = new Map([[node, Promise.resolve()]])
  const epoch = { number: 1, f: 0, proven: true }
  const link = { at: 0, seen: 0, epoch, vouched, traffic: new Traffic(), turns: new Turns(), payments: new Payments(payments) }
  const grammar = { brand: 'coffer.test', pools: { eth: { symbol: 'ETH', decimals: 18, chain: 'eip155:1337' } } }
  const c = { nodes: [node], pin: { cluster, genesis: genesisHash }, grammar, assets: {}, signers: [], link } as unknown as Coffer
  const proof = certify(account, [], { nonce: 2n, results: [{ nonce: 1n, id: textId(text), code: 'OK', logIndex: 7, outflow: 0 }] })
  t.mock.method(globalThis, 'fetch', async (url: string) => {
    if (url.includes('pools')) throw new Error('the network is down')
    return Response.json({ ledgerTime: new Date(), nextNonce: 2, proof })
  })
  const ask = { action: 'Withdraw', account, signer, pool: 'eth', amount: '1', maxFee: '0.01', to: signer } as const
  await assert.rejects(quote(c, ask, new AbortController().signal), { code: 'ALREADY_DONE' })
})
