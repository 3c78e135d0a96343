// The vectors come from the ledger's Go code: see utxo_test.go.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test, { type TestContext } from 'node:test'
import { payee } from '../src/address.js'
import { validTerms } from '../src/escrow/terms.js'
import { accountId, accountOf, connect, type Pin, prepare } from '../src/index.js'
import { depositAddress, deriveAddress } from '../src/keys/index.js'
import { deriveVaults } from '../src/keys/vaults.js'
import { signerOn } from '../src/signer.js'
import { prepareUnsignedLoan } from '../src/unsigned/index.js'
import { utxoChains, utxoOf } from '../src/utxo.js'
import { paste } from '../src/wallets/index.js'
import { Cluster, type Json, type Lie, pin } from './mock.js'
import { testWallet } from './wallet.js'

const load = (path: string): Json => JSON.parse(readFileSync(new URL(path, import.meta.url), 'utf8'))
const { key, masterPub, account, networks } = load('../../testdata/utxo.json')
const vector = (hrp: string): Json => networks.find((n: Json) => n.supply[0].startsWith(`${hrp}1`))
const [bc, bcrt, ltc, rltc] = ['bc', 'bcrt', 'ltc', 'rltc'].map(vector)
const pinOf = (chains: Pin['chains']): Pin => ({ ...pin, taproot: true, chains, keys: [{ key, masterPub, scheme: 'ecdsa' }] })
/** Only its prefix and length are those of a real address. */
const mweb = (hrp: string): string => `${hrp}1qq${'x'.repeat(111)}`

test("the table of UTXO chains and their addresses are the ledger's", () => {
  assert.equal(utxoChains.flatMap(chain => Object.keys(chain.networks)).length, networks.length)
  for (const { caip2, supply, repay, vaults, base58, ...properties } of networks) {
    const row: Json = { minFinal: 0, ...utxoOf(caip2) }
    for (const [name, value] of Object.entries(properties)) assert.equal(row[name], value, `${name} of ${caip2}`)
    assert.deepEqual(new Set(row.base58), new Set(base58.map((address: string) => address[0])))
    const chain = row.name
    const pinned = pinOf({ [chain]: caip2 })
    const derived = (['supply', 'repay'] as const).map(purpose => deriveAddress(pinned, { account, chain, purpose }))
    assert.deepEqual(
      derived.map(a => [a.address, a.taproot]),
      [supply, repay],
    )
    assert.deepEqual(
      deriveVaults(pinned, chain, caip2).map(v => v.address),
      vaults,
    )
    for (const address of [...supply, ...base58]) assert.equal(payee(address, caip2), `${caip2}:${address}`)
    assert.equal(payee(supply[1].toUpperCase(), caip2), `${caip2}:${supply[1]}`)
  }
})

test("no address is derived for one chain's name on another chain's network", () => {
  for (const [chain, caip2] of [
    ['btc', ltc.caip2],
    ['ltc', bc.caip2],
    ['ltc', 'eip155:1'],
    ['base', ltc.caip2],
  ]) {
    assert.throws(() => deriveAddress(pinOf({ [chain]: caip2 }), { account, chain, purpose: 'supply' }), { code: 'MALFORMED' })
    assert.deepEqual(deriveVaults(pinOf({}), chain, caip2), [])
  }
})

test('an address of the other chain, an ambiguous one and an MWEB address are rejected with their cause', () => {
  for (const [address, on, cause] of [
    [bc.supply[0], ltc, /is a Bitcoin address.*begins with ltc1/],
    [bc.supply[1].toUpperCase(), ltc, /is a Bitcoin address/],
    [bc.base58[0], ltc, /is a Bitcoin address/],
    [`${bc.caip2}:${bc.supply[0]}`, ltc, /is on Bitcoin .* must be on Litecoin/],
    [bc.base58[1], ltc, /begins with 3 is ambiguous/],
    [bcrt.base58[1], rltc, /begins with 2 is ambiguous.*begins with rltc1/],
    [mweb('ltcmweb'), ltc, /MWEB address/],
    [mweb('tmweb'), rltc, /MWEB address/],
    [mweb('ltcmweb'), bc, /MWEB address/],
    [ltc.supply[0], bc, /is a Litecoin address.*begins with bc1/],
    [ltc.base58[0], bc, /is a Litecoin address/],
    [ltc.base58[1], bc, /is a Litecoin address/],
    [rltc.base58[1], bcrt, /is a Litecoin address/],
  ])
    assert.throws(() => payee(address, on.caip2), cause, address)
})

test("an error does not quote a private key in Litecoin's import format", () => {
  for (const key of [`T${'8'.repeat(51)}`, `6${'u'.repeat(50)}`]) assert.throws(() => payee(key), /: this looks like a private key/)
})

const { signer } = testWallet()
const id = accountId(pin.cluster, signer)
const withLtc = { ...pin, chains: { ltc: rltc.caip2, ...pin.chains } }
const own = deriveAddress({ ...withLtc, taproot: true }, { account: id, chain: 'ltc', purpose: 'supply' })

/** Connects to a node of a cluster whose first chain is Litecoin. */
async function connected(t: TestContext, lie?: Lie) {
  const cluster = new Cluster()
  cluster.nonces.set(id, 4n)
  const node = await cluster.add(t, (path, answer, out) => {
    if (path.startsWith('/v1/cluster')) answer.chains.unshift({ name: 'ltc', caip2: rltc.caip2 })
    if (path.startsWith('/v1/assets'))
      answer.assets.push({ id: 'ltc', symbol: 'LTC', decimals: 8, chain: 'ltc', caip2: rltc.caip2, pool: true })
    if (answer?.addresses) answer.chainAddresses = [{ ...own }]
    return lie?.(path, answer, out)
  })
  return connect({ nodes: [node.url], pin: withLtc })
}

test('a deposit address on Litecoin is verified against the pin', async t => {
  const deposit = { account: id, asset: 'ltc', purpose: 'supply' } as const
  assert.deepEqual(await depositAddress(await connected(t), deposit), own)
  for (const change of [{ address: rltc.supply[0] }, { taproot: rltc.supply[1] }]) {
    const c = await connected(t, (_, answer) => void Object.assign(answer?.chainAddresses?.[0] ?? {}, change))
    await assert.rejects(depositAddress(c, deposit), { code: 'ADDRESS_MISMATCH' })
  }
})

test('a request takes a litecoin: link, and rejects the other chain before there is a message to sign', async t => {
  const c = await connected(t)
  const withdraw = (pool: string, to: string) => prepare(c, { action: 'Withdraw', signer, pool, amount: '2', maxFee: '0.001', to })
  const { text } = await withdraw('ltc', `litecoin:${rltc.supply[0]}?amount=2&label=Shop`)
  assert.match(text, new RegExp(`\nAmount: 2.00100000 LTC\n.*${rltc.caip2}:${rltc.supply[0]}\n`, 's'))
  await assert.rejects(withdraw('ltc', `litecoin:${rltc.supply[0]}?amount=3`), /asks for 3 LTC/)
  await assert.rejects(withdraw('ltc', `litecoin:${rltc.supply[0]}?rltc=${rltc.repay[0]}`), /two addresses/)
  await assert.rejects(withdraw('ltc', `litecoin:${bcrt.supply[0]}`), /is a Bitcoin address/)
  // This address is valid on both chains, so only the scheme shows the mistake.
  const [shared] = rltc.base58
  await assert.rejects(withdraw('ltc', `bitcoin:${shared}`), /payment on Bitcoin, but the address must be on Litecoin/)
  await assert.rejects(withdraw('btc', `litecoin:${shared}`), /payment on Litecoin, but the address must be on Bitcoin/)
  const loan = { collateral: '50', collateralPool: 'ltc', amount: '0.01', pool: 'btc', to: bcrt.supply[0], maxFee: '0.0001' }
  assert.equal((await prepareUnsignedLoan(c, { ...loan, refundTo: shared })).terms.refundTo, `${rltc.caip2}:${shared}`)
  await assert.rejects(prepareUnsignedLoan(c, { ...loan, refundTo: mweb('tmweb') }), /MWEB address/)
})

test('a Litecoin wallet is no signer, and a Bitcoin wallet keeps its account', async t => {
  const c = await connected(t)
  const [shared] = rltc.base58
  assert.ok(!c.signers.includes(rltc.caip2))
  assert.equal(accountOf(c, shared), accountId(pin.cluster, `${bcrt.caip2}:${shared}`))
  assert.equal(signerOn([rltc.caip2, bcrt.caip2], shared), `${bcrt.caip2}:${shared}`)
  const cause = /Litecoin wallets cannot sign requests: open a loan that needs no signature/
  for (const wallet of [rltc.supply[0], rltc.base58[1], mweb('tmweb'), `${rltc.caip2}:${shared}`, `${bcrt.caip2}:${rltc.supply[0]}`]) {
    assert.throws(() => accountOf(c, wallet), cause, wallet)
    assert.throws(() => paste(wallet, undefined, async () => ''), cause, wallet)
  }
})

test('an escrow cannot be on Litecoin', () => {
  const [{ terms }] = load('../../../node/api/client/escrowwallet/testdata/vectors.json')
  assert.throws(() => validTerms({ ...terms, refundTo: `${rltc.caip2}:${rltc.supply[0]}` }), /refund address/)
})
