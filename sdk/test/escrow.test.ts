import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { schnorr } from '@noble/curves/secp256k1.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { contractOf } from '../src/escrow/contract.js'
import * as escrow from '../src/escrow/index.js'
import { validTerms } from '../src/escrow/terms.js'
import { connect, escrowId, prepare } from '../src/index.js'
import { depositAddress } from '../src/keys/index.js'
import { Cluster, type Json, pin } from './mock.js'
import { signPsbt } from './psbt-wallet.js'

const secretOf = (n: number) => new Uint8Array(32).fill(n)
const keyOf = (n: number) => bytesToHex(schnorr.getPublicKey(secretOf(n)))
const signer = 'eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const id = escrowId(pin.cluster, signer, 0n)
const own = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const stranger = 'bcrt1q0xcqpzrky6eff2g52qdye53xkk9jxkvrl4xfg5'
const terms = {
  ...{ cluster: pin.cluster, generation: 1, account: id, key: keyOf(1), guardians: [2, 3, 4].map(keyOf).sort(), quorum: 2 },
  ...{ openedHeight: 500, exitHeight: 9140, asset: 'usdt.eth', amount: '12000000000', decimals: 6, refundTo: `${pin.chains.btc}:${own}` },
  ...{ thresholdBps: 7000, bonusBps: 10_800, rateLimitBps: 3000, feeRate: 200_000 },
}
const expected: escrow.Expected = {
  signed: { account: id, key: terms.key, collateral: '0.5', pool: 'usdt.eth', amount: '12000', refundTo: terms.refundTo, blocks: 4320 },
  accepted: { quorum: 2, liquidationThresholdBps: 7000, liquidationBonusBps: 10_800, rateLimitBps: 3000, feeRate: 200_000 },
  height: 503,
  guardians: [4, 2, 3].map(keyOf),
}
const masterKey: string = pin.keys.find((key: Json) => key.scheme === 'ecdsa').masterPub
const addressOf = (of: object, master = masterKey) => contractOf(of as escrow.Terms, master).address
const honest = {
  terms,
  address: addressOf(validTerms(terms)),
  phase: 'WAITING',
  coins: [],
  signedCollateral: '50000000',
  feeReserve: '49200',
}
const wallet = (tweak: boolean) => escrow.psbtSigner(terms.key, async psbt => signPsbt(Buffer.from(psbt, 'base64'), secretOf(1), tweak))

/** Connects to one node for each of these versions of the loan. */
async function nodes(t: TestContext, ...loans: object[]) {
  const cluster = new Cluster()
  cluster.nonces.set(id, 1n)
  for (const loan of loans) {
    const answers: Record<string, object> = {
      [`/v1/accounts/${id}/escrow`]: loan,
      [`/v1/accounts/${id}`]: { id, escrow: loan, addresses: [] },
      [`/v1/accounts/${'a'.repeat(32)}`]: { id: 'a'.repeat(32), nextNonce: 0 },
      [`/v1/wallets/${encodeURIComponent(signer)}`]: { accounts: [], loans: [], escrows: [id, 'b'.repeat(32)] },
    }
    await cluster.add(t, (path, _, to) => {
      const answer = answers[path.split('?')[0]!]
      return answer && to.end(JSON.stringify(answer))
    })
  }
  return connect({ nodes: cluster.nodes.map(node => node.url), pin })
}

async function fund(t: TestContext, loans: object[], by: escrow.Signer | string = wallet(false), save = (_: escrow.Kit) => true) {
  const c = await nodes(t, ...loans)
  const verified = await escrow.verifyEscrow(c, await escrow.readEscrow(c, id), expected)
  return (await verified.prove(by)).address(save)
}

test('the address comes after the terms, the proof and the kit, and from nowhere else', async t => {
  assert.equal(await fund(t, [honest, honest], wallet(false), kit => kit.text.includes(honest.address)), honest.address)
  await assert.rejects(
    fund(t, [honest], wallet(false), () => false),
    /save the recovery kit/,
  )

  const c = await nodes(t, honest)
  const loan = await escrow.readEscrow(c, id)
  const verified = await escrow.verifyEscrow(c, loan, expected)
  const proven = await verified.prove(escrow.keySigner(secretOf(1)))
  assert.ok(!JSON.stringify([loan, verified, proven]).includes(honest.address))
  assert.throws(() => escrow.recoveryKit(loan), /no coin has a permit/)
  await assert.rejects(depositAddress(c, { account: id, asset: 'btc', purpose: 'supply' }), /escrow loan/)
  assert.equal(await fund(t, [honest], proven.proof), honest.address)
})

test('escrow 05: a node that changes any term gets no address shown, even with the address of its own terms', async t => {
  const lies: Record<keyof typeof terms, object> = {
    cluster: { cluster: `other/${'0'.repeat(32)}` },
    generation: { generation: 2 },
    account: { account: 'c'.repeat(32) },
    key: { key: keyOf(9) },
    guardians: { guardians: [2, 8, 9].map(keyOf).sort() },
    quorum: { quorum: 3 },
    openedHeight: { openedHeight: 358, exitHeight: 8998 },
    exitHeight: { exitHeight: 9141 },
    asset: { asset: 'usdc.eth' },
    amount: { amount: '12000000001' },
    decimals: { decimals: 5 },
    refundTo: { refundTo: `${pin.chains.btc}:${stranger}` },
    thresholdBps: { thresholdBps: 1 },
    bonusBps: { bonusBps: 20_000 },
    rateLimitBps: { rateLimitBps: 100_000 },
    feeRate: { feeRate: 10_000_000 },
  }
  for (const [name, lie] of Object.entries(lies)) {
    const changed = { ...terms, ...lie }
    const code = name === 'generation' ? 'UNKNOWN_PATH' : 'ESCROW_MISMATCH' // This node has no notice of a rotation.
    await assert.rejects(fund(t, [{ ...honest, terms: changed, address: addressOf(changed) }]), { code }, name)
  }
})

test('escrow 05: a node with another address, invalid terms or an escrow that the others deny gets no address shown', async t => {
  await assert.rejects(fund(t, [{ ...honest, address: addressOf(terms, `02${keyOf(9)}`) }]), { code: 'ADDRESS_MISMATCH' })
  for (const lie of [{ quorum: 1 }, { guardians: null }, { key: terms.guardians[0] }, { exitHeight: '9140' }])
    await assert.rejects(fund(t, [{ ...honest, terms: { ...terms, ...lie } }]), /terms of the escrow are invalid/)
  await assert.rejects(fund(t, [{ ...honest, phase: 'CLOSED' }]), /has ended/)
  const shifted = { ...terms, openedHeight: 501, exitHeight: 9141 }
  await assert.rejects(fund(t, [{ ...honest, terms: shifted, address: addressOf(shifted) }, honest]), /too few nodes confirmed/)
})

test('escrow 05: a wallet that tweaks its key gets no address shown', async t => {
  await assert.rejects(fund(t, [honest], wallet(true)), { code: 'CANNOT_SIGN_ESCROW', message: /untweaked/ })
  await assert.rejects(fund(t, [honest], '11'.repeat(64)), { code: 'CANNOT_SIGN_ESCROW' })
})

test('a release needs valid permits before the wallet is asked', async t => {
  const coin = { outpoint: `${'ab'.repeat(32)}:0`, sats: 50_000_000 }
  const release = async (coins: object[]) =>
    escrow.prepareRelease(await escrow.readEscrow(await nodes(t, { ...honest, phase: 'CLOSED', coins }), id), { to: own, feeRate: 2000 })
  await assert.rejects(release([coin]), /no coin has a permit/)
  await assert.rejects(release([{ ...coin, permit: '11'.repeat(64) }]), /no valid permit/)
})

test('amounts are in whole coins, except in the terms', async t => {
  const collection = { repaid: '12000000000', seized: '25000000', surplus: '24950800', fee: '49200' }
  const c = await nodes(t, {
    ...honest,
    debt: '12000500000',
    ceiling: '12100000000',
    collateral: '49950800',
    missing: '100000',
    incoming: '200000',
    collection,
  })
  const loan = await escrow.readEscrow(c, id)
  assert.deepEqual(
    [loan.terms.amount, loan.debt, loan.ceiling, loan.collateral, loan.missing, loan.incoming, loan.feeReserve],
    ['12000000000', '12000.5', '12100', '0.499508', '0.001', '0.002', '0.000492'],
  )
  assert.deepEqual(loan.collection, { repaid: '12000', seized: '0.25', surplus: '0.249508', fee: '0.000492' })
})

test("a wallet's escrow loans are found by their derived IDs, and a new one takes the next nonce", async t => {
  const c = await nodes(t, honest)
  assert.deepEqual(await escrow.escrowsOf(c, signer), [id])
  const fields = { collateral: '0.5', amount: '12000', pool: 'usdt.eth', to: signer, refundTo: own, key: terms.key, blocks: 4320 }
  const { command, text } = await prepare(c, { action: 'Open escrow', signer, ...fields })
  assert.equal(command.account, escrowId(pin.cluster, signer, 1n))
  assert.ok(text.includes(`\nMax fee: 2.000000 USDT\nRefund to: ${terms.refundTo}\nKey: ${terms.key}\nBlocks: 4320\n`), text)
})

test('a liquidation is for the whole loan, and pays to a Bitcoin address', async t => {
  const c = await nodes(t, { ...honest, phase: 'ACTIVE' })
  const { text } = await escrow.prepareEscrowLiquidation(c, { signer, account: 'a'.repeat(32), borrower: id, payTo: stranger })
  const lines = `Amount: max USDT\nPool: usdt.eth\nCollateral pool: btc\nBorrower: ${id}\nAuto-withdraw to: ${pin.chains.btc}:${stranger}\n`
  assert.ok(text.includes(lines), text)
})

test('a loan without the accepted fixed rate gets no address shown', async t => {
  const accepted = { ...expected.accepted, byPool: [{ pool: 'usdt.eth', fixedRateBps: 900, liquidity: '50000' }] }
  const verify = async (fixedRateBps?: number) => {
    const c = await nodes(t, { ...honest, fixedRateBps, totalDue: '12088767124' })
    const loan = await escrow.readEscrow(c, id)
    await escrow.verifyEscrow(c, loan, { ...expected, accepted })
    return loan.totalDue
  }
  assert.equal(await verify(900), '12088.767124')
  assert.equal(escrow.debtAfter(12_000_000_000n, 900, 4320), 12_088_767_124n)
  await assert.rejects(verify(901), /fixed rate/)
  await assert.rejects(verify(), /fixed rate/)
})
