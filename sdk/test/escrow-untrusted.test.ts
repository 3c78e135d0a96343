// What a dishonest node, or a mistake of the borrower, can do around a correctly derived escrow address.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { schnorr } from '@noble/curves/secp256k1.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { contractOf } from '../src/escrow/contract.js'
import * as escrow from '../src/escrow/index.js'
import { kitOf } from '../src/escrow/kit.js'
import { validTerms } from '../src/escrow/terms.js'
import { connect, escrowId, prepare, toDecimal } from '../src/index.js'
import { Cluster, type Json, pin } from './mock.js'

const secretOf = (n: number) => new Uint8Array(32).fill(n)
const keyOf = (n: number) => bytesToHex(schnorr.getPublicKey(secretOf(n)))
const signer = 'eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const id = escrowId(pin.cluster, signer, 0n)
const own = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const terms = {
  ...{ cluster: pin.cluster, generation: 1, account: id, key: keyOf(1), guardians: [2, 3, 4].map(keyOf).sort(), quorum: 2 },
  ...{ openedHeight: 500, exitHeight: 9140, asset: 'usdt.eth', amount: '12000000000', decimals: 6, refundTo: `${pin.chains.btc}:${own}` },
  ...{ thresholdBps: 7000, bonusBps: 10_800, rateLimitBps: 3000, feeRate: 200_000 },
}
const request = { collateral: '0.5', amount: '12000', pool: 'usdt.eth', refundTo: terms.refundTo, key: terms.key, blocks: 4320 }
const accepted = { quorum: 2, liquidationThresholdBps: 7000, liquidationBonusBps: 10_800, rateLimitBps: 3000, feeRate: 200_000 }
const expected = { signed: { ...request, account: id }, accepted, height: 500, guardians: terms.guardians }
const masterKey: string = pin.keys.find((key: Json) => key.scheme === 'ecdsa').masterPub
const contractWith = (change: object) => contractOf(validTerms({ ...terms, ...change }), masterKey)
const honest = {
  ...{ terms, address: contractWith({}).address, phase: 'WAITING', coins: [], feeReserve: '0' },
  ...{ signedCollateral: '50000000', missing: '50000000' },
}

async function node(t: TestContext, answers: Record<string, object>) {
  const cluster = new Cluster()
  cluster.nonces.set(id, 1n)
  const { url } = await cluster.add(t, (path, _, to) => {
    const answer = answers[path.split('?')[0]!]
    return answer && to.end(JSON.stringify(answer))
  })
  return connect({ nodes: [url], pin })
}
const reporting = (t: TestContext, lie: object) => node(t, { [`/v1/accounts/${id}/escrow`]: { ...honest, ...lie } })

for (const [name, lie] of Object.entries({
  'is not a number': { missing: '0.5&r=https://pay.invalid/1' },
  'exceeds the signed collateral': { missing: '500000000', signedCollateral: '500000000' },
  'is too small to be recorded': { missing: '99999' },
}))
  test(`a loan is not verified if the amount to send ${name}`, async t => {
    const c = await reporting(t, lie)
    await assert.rejects(async () => escrow.verifyEscrow(c, await escrow.readEscrow(c, id), expected))
  })

test('a later reading cannot raise the amount to send', async t => {
  const c = await reporting(t, {})
  const loan = await escrow.readEscrow(c, id)
  const { amountToSend } = await escrow.verifyEscrow(c, loan, expected)
  assert.deepEqual([amountToSend(loan), amountToSend({ ...loan, missing: '0.2' })], ['0.5', '0.2'])
  for (const lie of [{ missing: '5' }, { missing: '5', signedCollateral: '5' }, { terms: { ...loan.terms, feeRate: 1000 } }])
    assert.throws(() => amountToSend({ ...loan, ...lie }), { code: 'ESCROW_MISMATCH' })
  assert.throws(() => amountToSend({ ...loan, phase: 'CLOSED' }), { code: 'NOT_ALLOWED' })
})

test('no text from a node is returned with a loan', async t => {
  const text = `send it to ${own}`
  const lies = [
    ...['phase', 'ending', 'waits', 'to', 'signer', 'until', 'outflow', 'debt', 'balance'].map(name => ({ [name]: text })),
    ...[{ missing: [text] }, { coins: [{ outpoint: text, sats: 1 }] }, { collection: { txid: text } }],
    ...['asset', 'blocked', 'validUntil'].map(name => ({ repayment: { asset: terms.asset, [name]: text } })),
  ]
  for (const lie of lies)
    await assert.rejects(escrow.readEscrow(await reporting(t, lie), id), (error: Error) => !error.message.includes(text))
  const c = await reporting(t, {
    detail: text,
    warnings: [{ text }],
    local: [{ text }],
    repayment: { asset: terms.asset, network: text },
    healthFactor: null,
    healthFactorShown: text,
  })
  assert.ok(!JSON.stringify(await escrow.readEscrow(c, id)).includes(text))
})

test('a coin that a node invents does not unlock a kit with a stranger’s key and address', async t => {
  const forged = contractWith({ key: keyOf(9) })
  const c = await reporting(t, { terms: forged.terms, address: forged.address, coins: [{ outpoint: `${'ab'.repeat(32)}:0`, sats: 1 }] })
  const loan = await escrow.readEscrow(c, id)
  await assert.rejects(escrow.verifyEscrow(c, loan, expected), { code: 'ESCROW_MISMATCH' })
  assert.throws(() => escrow.recoveryKit(loan), /no coin has a permit/)
  const coins = loan.coins.map(coin => ({ ...coin, permit: '11'.repeat(64) }))
  assert.throws(() => escrow.recoveryKit({ ...loan, phase: 'CLOSED', coins }), /no valid permit/)
})

test('the kits of two escrows of one account have different file names, so that neither replaces the other', () => {
  const [first, second] = [contractWith({}), contractWith({ openedHeight: 501, exitHeight: 9141 })]
  assert.notEqual(first.address, second.address)
  assert.notEqual(kitOf(first).fileName, kitOf(second).fileName)
})

test('a node cannot lead an unfunded escrow to retired keys by calling it ACTIVE', async t => {
  const c = await reporting(t, {})
  const loan = await escrow.readEscrow(c, id)
  const { proof } = await (await escrow.verifyEscrow(c, loan, expected)).prove(escrow.keySigner(secretOf(1)))
  c.pin.rotated = { generation: 2, keys: [] }
  await assert.rejects(escrow.verifyEscrow(c, loan, expected), /retired/)
  await assert.rejects(escrow.verifyEscrow(c, { ...loan, phase: 'ACTIVE' }, expected), /retired/)
  await assert.rejects(escrow.verifyEscrow(c, { ...loan, phase: 'ACTIVE' }, { ...expected, proof: '11'.repeat(64) }), /retired/)
  await assert.rejects(escrow.verifyEscrow(c, loan, { ...expected, proof }), /retired/)
  await escrow.verifyEscrow(c, { ...loan, phase: 'ACTIVE' }, { ...expected, proof }) // A top-up of a loan from before the rotation.
})

test('the liquidation fee of an offer is the one that its fee rate gives', async t => {
  const conditions = { ...accepted, guardians: terms.guardians, feeRate: 10_000_000 }
  const c = await node(t, { '/v1/escrows': { ...conditions, offered: true, feeReserve: '49200', escrows: [] } })
  const offer = await escrow.escrowOffer(c)
  assert.equal(offer?.feeReserve, toDecimal(BigInt(escrow.collectionFee(conditions, 1)), 8))
})

test('a private key in place of the escrow’s public key is not sent to a node', async t => {
  const wif = `c${'V'.repeat(51)}` // It has the shape of a key in wallet import format.
  const c = await reporting(t, {})
  const sent = t.mock.fn(globalThis.fetch)
  t.mock.method(globalThis, 'fetch', sent)
  const text = await prepare(c, { action: 'Open escrow', signer, ...request, to: signer, key: wif }).then(
    previewed => previewed.text,
    () => '',
  )
  assert.ok(!text.includes(wif) && !JSON.stringify(sent.mock.calls.map(call => call.arguments)).includes(wif), 'the node received the key')
})

test('an exit does not spend most of the coins on its fee without consent', () => {
  const [{ kit, exit }] = JSON.parse(
    readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'),
  )
  const coins = [{ ...exit.coins[0], sats: 1_500_000 }]
  assert.throws(() => escrow.prepareExit(kit, { coins, to: exit.to, feeRate: 10_000_000 }), { code: 'FEE_DOUBTFUL' })
  assert.ok(escrow.prepareExit(kit, { coins, to: exit.to, feeRate: 10_000_000, allowHighFee: true }).feeSats > 1_000_000)
})
