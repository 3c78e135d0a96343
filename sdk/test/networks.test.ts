import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { accountId, accountOf, connect, type Pin, prepare } from '../src/index.js'
import { depositAddress, deriveAddress } from '../src/keys/index.js'
import { prepareUnsignedLoan } from '../src/unsigned/index.js'
import { genesisWith } from './certified.js'
import { Cluster, type Json, type Lie, pin } from './mock.js'
import { testWallet } from './wallet.js'

const wallet = testWallet()
const { signer } = wallet
const id = accountId(pin.cluster, signer)
const base = 'eip155:8453'
const usdc = {
  id: 'usdc.base',
  symbol: 'USDC',
  decimals: 6,
  chain: 'base',
  caip2: base,
  token: '0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913',
  pool: true,
}
const onEthereum = deriveAddress(pin, { account: id, chain: 'eth', purpose: 'supply' })
const onBase = { ...onEthereum, chain: 'base', caip2: base }
const to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'

/** Makes a node report that a vote has listed Base. */
function listsBase(path: string, answer: Json): void {
  if (path.startsWith('/v1/cluster')) answer.chains.unshift({ name: 'base', caip2: base })
  if (path.startsWith('/v1/assets')) answer.assets.push({ ...usdc })
  if (answer?.addresses) answer.networkAddresses = [{ ...onBase }]
}

/** Connects to two nodes with Base, of which the first may lie. */
async function withBase(t: TestContext, lie?: Lie, pinned: Pin = pin) {
  const cluster = new Cluster()
  cluster.nonces.set(id, 4n)
  const liar = await cluster.add(t, (path, answer, out) => {
    listsBase(path, answer)
    return lie?.(path, answer, out)
  })
  return connect({ nodes: [liar.url, (await cluster.add(t, listsBase)).url], pin: pinned })
}

/** A pin that Go has written lists its chains in alphabetical order. */
const newerPin = { ...pin, chains: { base, ...pin.chains } }
const deposit = { account: id, asset: usdc.id, purpose: 'supply' } as const

test('an account has the same address on every EVM network', async t => {
  for (const pinned of [pin, newerPin]) assert.deepEqual(await depositAddress(await withBase(t, undefined, pinned), deposit), onBase)
  for (const chains of [{ base: 'solana:mainnet' }, { eth: base }] as Pin['chains'][])
    assert.throws(() => deriveAddress({ ...pin, chains }, { account: id, chain: 'base', purpose: 'supply' }), { code: 'MALFORMED' })
})

test('a node cannot replace the address or the network of a deposit', async t => {
  const asset = (change: object) => (_: string, answer: Json) => void Object.assign(answer?.assets?.[0] ?? {}, change)
  const foreign: Lie = (_, answer) => void Object.assign(answer?.networkAddresses?.at(-1) ?? {}, { address: to })
  await assert.rejects(depositAddress(await withBase(t, foreign), deposit), { code: 'ADDRESS_MISMATCH' })
  await assert.rejects(depositAddress(await withBase(t, asset({ caip2: 'eip155:56' })), deposit), { code: 'NODES_DISAGREE' })
  // The pin decides even where no second node is known.
  for (const change of [{ caip2: 'eip155:56' }, { caip2: pin.chains.eth }, { chain: 'eth' }, { chain: 'optimism' }]) {
    const c = await withBase(t, asset(change), newerPin)
    await assert.rejects(depositAddress({ ...c, nodes: c.nodes.slice(0, 1) }, deposit), { code: 'PIN_MISMATCH' })
  }
})

test('a further network does not give a wallet a second account', async t => {
  for (const pinned of [pin, newerPin]) {
    const c = await withBase(t, undefined, pinned)
    assert.equal(accountOf(c, signer.split(':')[2]!), id)
    assert.ok(c.signers.includes(base))
  }
})

test('a wallet keeps its account when Ethereum is listed after a rollup, or a node invents a chain', async t => {
  const ethereum = { name: 'eth', caip2: 'eip155:1' }
  const chains = { base, btc: pin.chains.btc! }
  const listed = Object.entries(chains).map(([name, caip2]) => ({ name, caip2 }))
  // A genesis without Ethereum must name it as a wallet chain.
  const { hex, identity } = genesisWith([ethereum.caip2])
  for (const cluster of [
    { chains: listed, walletChains: [ethereum.caip2] },
    { chains: [...listed, ethereum], walletChains: [] },
    { chains: listed, walletChains: ['eip155:56', ethereum.caip2] },
    { chains: [...listed, { name: 'eth', caip2: 'eip155:56' }], walletChains: [ethereum.caip2] },
    { chains: listed, walletChains: [] },
  ]) {
    const node = await new Cluster().add(t, (path, answer) => {
      if (path.startsWith('/v1/cluster')) Object.assign(answer, identity, cluster)
      if (path.startsWith('/v1/genesis')) answer.genesis = hex
    })
    const c = await connect({ nodes: [node.url], pin: { ...pin, ...identity, chains } })
    assert.equal(accountOf(c, to), accountId(identity.cluster, `${ethereum.caip2}:${to}`))
  }
})

test('a recipient is placed on the network of the pool', async t => {
  const c = await withBase(t)
  const borrow = (to: string) => prepare(c, { action: 'Borrow', signer, pool: usdc.id, amount: '100', to })
  for (const typed of [to, `${base}:${to}`, `ethereum:${to}@8453`]) assert.ok((await borrow(typed)).text.includes(`\nTo: ${base}:${to}\n`))
  for (const typed of [`${pin.chains.eth}:${to}`, `ethereum:${to}@1337`]) await assert.rejects(borrow(typed), { code: 'MALFORMED' })
})

const token = '0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359'
const stray = { action: 'Return token', signer, from: onBase.address, token: token.toLowerCase(), units: '15', to, pool: usdc.id } as const

test('a return is written from the caller’s fields and the quoted fee', async t => {
  const { text } = await prepare(await withBase(t), stray)
  const lines = [`From: ${base}:${onBase.address}`, `Token: ${token}`, 'Base units: 15', `To: ${base}:${to}`, 'Fee pool: usdc.base']
  assert.ok(text.includes([...lines, 'Max fee: 3.000000 USDC', `Account: ${id}`].join('\n')), text)
})

test('a return that would lose the token or mixes networks is not prepared', async t => {
  const c = await withBase(t)
  for (const change of [
    { to: token },
    { to: onBase.address },
    { to: `0x${'0'.repeat(40)}` },
    { to: `${pin.chains.eth}:${to}` },
    { to: `ethereum:${to}?value=1` },
    { from: `${pin.chains.eth}:${onBase.address}` },
    { token: 'USDC' },
    { units: '1.5' },
  ])
    await assert.rejects(prepare(c, { ...stray, ...change }), { code: 'MALFORMED' }, JSON.stringify(change))
})

test('a payment link without a chain ID gets a warning outside Ethereum', async t => {
  const c = await withBase(t)
  const warning = async (pool: string, to: string) =>
    (await prepare(c, { action: 'Withdraw', signer, pool, amount: '100', to, maxFee: '2' })).warning
  for (const link of [`ethereum:${to}`, ` ETHEREUM:pay-${to}?label=a@8453`])
    assert.match((await warning(usdc.id, link)) ?? '', /names no network/)
  for (const clear of [to, `ethereum:${to}@8453`]) assert.equal(await warning(usdc.id, clear), undefined)
  assert.equal(await warning('usdt.eth', `ethereum:${to}`), undefined)
})

test('an unsigned loan warns of a payment link without a chain ID outside Ethereum', async t => {
  const c = await withBase(t)
  const terms = { collateral: '1000', collateralPool: 'usdt.eth', amount: '100', pool: usdc.id, refundTo: `ethereum:${to}` }
  assert.match((await prepareUnsignedLoan(c, { ...terms, to: `ethereum:${to}` })).warning ?? '', /names no network/)
  assert.equal((await prepareUnsignedLoan(c, { ...terms, to: `ethereum:${to}@8453` })).warning, undefined)
})
