import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset, Prepared } from 'coffer-sdk'
import { explorerUrl } from '../src/lib/explorer.ts'
import { mistakes } from '../src/lib/networks.ts'
import { readPayee } from '../src/lib/payee.ts'
import { paymentText } from '../src/lib/payment.ts'
import { type Holding, transfers } from '../src/lib/portfolio.ts'
import { activity, payoutState } from '../src/lib/states.ts'
import { claimed, feeProblem, heldUnits, readContract, readUnits } from '../src/lib/token-return.ts'
import type { Schemas } from '../src/lib/types.ts'
import { chainName, choice, listing, onNetwork, rejection, which } from '../src/lib/words.ts'

const address = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const token = '0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359'
const asset = (id: string, symbol: string, chain: string, caip2: string, contract = ''): Asset => {
  return { id, symbol, chain, caip2, token: contract, decimals: contract ? 6 : 18, stable: false, pool: true }
}
const btc = asset('btc', 'BTC', 'btc', 'bip122:000000000019d6689c085ae165831e93')
const eth = asset('eth', 'ETH', 'eth', 'eip155:1')
const baseEth = asset('eth.base', 'ETH', 'base', 'eip155:8453')
const baseUsdc = asset('usdc.base', 'USDC', 'base', 'eip155:8453', token)
const native = asset('usdc.arb', 'USDC', 'arb', 'eip155:42161', token)
const bridged = asset('usdce.arb', 'USDC', 'arb', 'eip155:42161', address)
const all = [btc, eth, baseEth, baseUsdc, native, bridged, asset('xdai', 'XDAI', 'gnosis', 'eip155:100')]
listing.assets = all

test('a network is named by its chain ID, or else by its listed name', () => {
  assert.deepEqual(['eth', 'base', 'arb', 'gnosis'].map(chainName), ['Ethereum', 'Base', 'Arbitrum One', 'Gnosis'])
  assert.equal(explorerUrl('eip155:8453', `0x${'ab'.repeat(32)}`), `https://basescan.org/tx/0x${'ab'.repeat(32)}`)
})

test('assets with the same symbol are told apart', () => {
  assert.deepEqual(all.slice(0, 6).map(which), ['', ' on Ethereum', ' on Base', ' on Base', ' (usdc.arb)', ' (usdce.arb)'])
  assert.equal(new Set(all.map(a => choice(a, all))).size, all.length)
  const row = { id: 'inflow:base:0x12:0', pool: 'eth.base', symbol: 'ETH', decimals: 18 }
  assert.deepEqual([which(row), onNetwork(row), onNetwork(btc)], [' on Base', ' on Base', ' on Bitcoin'])
})

test('a payment link names its network, and never a token’s contract', () => {
  assert.equal(paymentText(baseEth, address, '0.25'), `ethereum:${address}@8453?value=250000000000000000`)
  assert.equal(paymentText(eth, address, undefined), `ethereum:${address}@1`)
  assert.equal(paymentText(baseUsdc, address, '5'), address)
  assert.equal(paymentText(btc, 'bc1q', '0.5'), 'bitcoin:bc1q?amount=0.5')
  const link = paymentText(baseEth, address, '0.25')
  assert.equal(readPayee(link, baseEth, '0.25').address, `eip155:8453:${address}`)
  assert.match(readPayee(link, eth, '0.25').problem, /is for chain 8453/)
})

test('the deposit warning promises only what the cluster does', () => {
  assert.match(
    mistakes(baseUsdc, all, true),
    /on Ethereum, Arbitrum One, or Gnosis is an ordinary deposit.*not credited.*returned for a fee/,
  )
  assert.doesNotMatch(mistakes(eth, [btc, eth], false), /ordinary deposit|for a fee/)
  assert.doesNotMatch(mistakes(btc, all, true), /EVM|returned/)
})

const reported = (more: object) => more as Schemas['TokenBalance']

test('what a token says about itself is shown as a claim, or not at all', () => {
  assert.match(claimed(1500n, reported({ symbol: 'USDC', decimals: 3 })), /calls this 1\.5 “USDC”\. That is unverified/)
  for (const symbol of ['claim at example.org', '<b>', 'US\u202eDC', 'A'.repeat(13)])
    assert.match(claimed(1500n, reported({ symbol, decimals: 3 })), /calls this 1\.5 tokens\./)
  for (const decimals of [undefined, -1, 0.5, 1e9]) assert.equal(claimed(1n, reported({ symbol: 'X', decimals })), '')
  assert.deepEqual(
    ['12', '0', '-1', '1e3', undefined].map(units => heldUnits(reported({ units }))),
    [12n, 0n, undefined, undefined, undefined],
  )
})

test('the contract and the amount of a return are checked as they are typed', () => {
  assert.equal(readContract(` ${token.toLowerCase()} `, baseEth).contract, token)
  for (const text of ['USDC', token.replace('fB', 'fb'), `eip155:1:${token}`]) assert.ok(readContract(text, baseEth).problem, text)
  assert.deepEqual(readUnits('015', 15n), { units: 15n, problem: '' })
  assert.match(readUnits('16', 15n).problem, /holds only 15/)
  for (const text of ['0', '1.5', '1,000', String(2n ** 128n)]) assert.ok(readUnits(text, undefined).problem, text)
})

test('the obstacles of a return are explained without the advice for payouts', () => {
  const fee = { pool: 'usdc.base', symbol: 'USDC', decimals: 6, fee: '0.5', supplied: '0.5' }
  assert.equal(feeProblem(fee), '')
  assert.match(feeProblem({ ...fee, supplied: '0.499999' }), /0\.50\sUSDC on Base .* Supply more/)
  const preview = { code: 'OUTFLOW_CAP', accepted: "The account's previous return has not ended yet." }
  assert.equal(rejection({ command: { action: 'Return token' }, preview } as Prepared), preview.accepted)
})

test('a return that the token rejected or did not confirm is not called paid', () => {
  const states = [undefined, 'sent', 'unconfirmed', 'reverted', 'cancelled'].map(result =>
    payoutState({ paid: true, tokenReturn: { result } } as Schemas['OutflowDetail']),
  )
  assert.deepEqual(states, [
    'Waiting for the result',
    'Returned',
    'Sent, but not confirmed by the token',
    'Rejected by the token',
    'Canceled',
  ])
  const tokenReturn = { chain: 'base', token, units: '1500', result: 'reverted' }
  assert.deepEqual(activity({ kind: 'token-return', outflow: 7, paid: true, tokenReturn } as Schemas['Activity']), {
    what: 'Token return',
    state: 'Rejected by the token: 1,500 base units of the token 0xfB69…d359 on Base',
  })
})

test('an unlisted token needs attention until it has been returned', () => {
  const id = `seen:0x12:${address}:${token}`
  const arrival = { id, kind: 'supply', state: 'SEEN', status: 'failed', detail: 'unlisted', chain: 'base', time: '2026-12-20T00:00:00Z' }
  const pending = (change: object, time = '2026-12-21T00:00:00Z') => {
    const tokenReturn = { chain: 'base', address, token, result: 'sent', ...change }
    const activities = [arrival, { id: 'outflow:7', status: 'completed', time, tokenReturn }]
    return transfers({ activities } as Holding).map(a => activity(a).what)
  }
  assert.deepEqual(pending({}), [])
  for (const change of [{ result: 'reverted' }, { address: token }, { chain: 'eth' }]) assert.deepEqual(pending(change), ['Unlisted token'])
  assert.deepEqual(pending({}, '2026-12-01T00:00:00Z'), ['Unlisted token'], 'an earlier return hides a later arrival')
})
