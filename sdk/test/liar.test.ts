import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import {
  account,
  accountId,
  accountOf,
  activities,
  type Code,
  type Coffer,
  CofferError,
  connect,
  findAccount,
  loanId,
  prepare,
  read,
  submit,
  why,
} from '../src/index.js'
import { depositAddress, deriveAddress, proof } from '../src/keys/index.js'
import { Cluster, type Json, type Lie, ledgerSample, pin } from './mock.js'
import { testWallet } from './wallet.js'

// The first of two nodes tells one lie at a time, and each test checks that the lie does no harm.
const wallet = testWallet()
const id = accountId(pin.cluster, wallet.signer)

async function between(t: TestContext, lie?: Lie): Promise<{ cluster: Cluster; c: Coffer; liar: string; honest: string }> {
  const cluster = new Cluster()
  cluster.nonces.set(id, 4n)
  const [liar, honest] = [(await cluster.add(t, lie)).url, (await cluster.add(t)).url]
  return { cluster, liar, honest, c: await connect({ nodes: [liar, honest], pin }) }
}

test('a node that is listed twice counts once, so that it cannot confirm itself', async t => {
  const { url } = await new Cluster().add(t)
  assert.deepEqual((await connect({ nodes: [url, `${url}/`], pin })).nodes, [url])
})

const is = (code: Code) => (e: unknown) => e instanceof CofferError && e.code === code
/** Changes a node's responses for the paths with this prefix. */
const on =
  (start: string, change: (answer: Json) => void): Lie =>
  (path, answer) => {
    if (path.startsWith(start)) change(answer)
  }
const digit = (hex: string): string => hex.replace(/.$/, last => (last === '0' ? '1' : '0'))

test('who the cluster is', async t => {
  const { cluster, liar, honest } = await between(t)
  assert.deepEqual((await connect({ nodes: [honest, liar] })).pin, pin) // all agree at first use
  const lies: [string, (answer: Json) => void][] = [
    ['a master key', a => Object.assign(a, { keys: a.keys.map((k: Json) => ({ ...k, masterPub: digit(k.masterPub) })) })],
    ['a chain', a => Object.assign(a, { chains: a.chains.map((x: Json) => ({ ...x, caip2: `${x.caip2}0` })) })],
    ['the cluster', a => Object.assign(a, { cluster: 'coffer-test/0123456789abcdef0123456789abcdef' })],
  ]
  for (const [what, change] of lies) {
    cluster.nodes[0]!.lie = on('/v1/cluster', change)
    await assert.rejects(connect({ nodes: [honest, liar] }), is('PIN_MISMATCH'), `${what}, at first use`)
    await assert.rejects(connect({ nodes: [liar, honest], pin }), is('PIN_MISMATCH'), `${what}, against the pin`)
  }
  cluster.nodes[0]!.lie = on('/v1/genesis', a => Object.assign(a, { genesis: a.genesis.replace('636f66666572', '636f66666573') }))
  await assert.rejects(connect({ nodes: [liar], pin }), is('PIN_MISMATCH'), 'the genesis')
})

test('a node that has just started, and shows balances of the past, is passed over', async t => {
  const { cluster, c, honest } = await between(
    t,
    on('/v1/cluster', a => Object.assign(a, { lag: 14_000 })),
  )
  assert.equal(c.nodes[c.link.at], honest)
  cluster.nodes[0]!.lie = on('/v1/cluster', a => Object.assign(a, { lag: 3 }))
  cluster.nodes[1]!.stop()
  assert.equal((await read(c, '/v1/cluster')).lag, 3, 'it is asked once it knows')
})

test('a deposit address: nobody pays it, and nobody reads it in the error', async t => {
  const { cluster, c } = await between(t)
  const own = await depositAddress(c, { account: id, asset: 'btc', purpose: 'supply' })
  assert.match(own.address, /^bcrt1q/)
  const changed = digit(own.address)
  cluster.nodes[0]!.lie = on(`/v1/accounts/${id}`, a => {
    for (const x of a.addresses) if (x.address === own.address) x.address = changed
  })
  await assert.rejects(depositAddress(c, { account: id, asset: 'btc', purpose: 'supply' }), (e: Error) => {
    return is('ADDRESS_MISMATCH')(e) && !JSON.stringify([e.message, e.stack, e]).includes(changed)
  })
})

test("an account's ID, from which the deposit address of somebody else would be derived", async t => {
  const stranger = 'ab'.repeat(16)
  const { c, liar } = await between(
    t,
    on(`/v1/accounts/${id}`, a => Object.assign(a, { id: stranger })),
  )
  assert.equal((await account(c, id)).id, id, 'the next node is asked')
  await assert.rejects(account(await connect({ nodes: [liar], pin }), id), is('NO_ANSWER'))
})

test('a Taproot address, which a cluster without Taproot does not watch', async t => {
  const of = { account: id, asset: 'btc', purpose: 'repay' } as const
  const derived = deriveAddress({ ...pin, taproot: true }, { ...of, chain: 'btc' })
  const taproot = on(`/v1/accounts/${id}`, a => Object.assign(a, { addresses: [derived] }))
  const { cluster, c } = await between(t, taproot)
  await assert.rejects(depositAddress(c, of), is('NO_ANSWER'))
  cluster.nodes[1]!.lie = taproot
  assert.equal((await depositAddress(c, of)).taproot, derived.taproot, 'a vote has enabled Taproot')
})

test('an account that was never opened, whose addresses nobody watches', async t => {
  const of = { account: loanId(pin.cluster, wallet.signer, 7n), asset: 'btc', purpose: 'supply' } as const
  const derived = deriveAddress(pin, { ...of, chain: 'btc' })
  const { cluster, c } = await between(
    t,
    (path, _, to) => path.startsWith('/v1/accounts/') && to.writeHead(200).end(JSON.stringify({ id: of.account, addresses: [derived] })),
  )
  await assert.rejects(depositAddress(c, of), is('NO_ANSWER'))
  setTimeout(() => cluster.nonces.set(of.account, 1n), 100)
  assert.deepEqual(await depositAddress(c, of), derived, 'a node that is a moment behind is asked again')
})

test('one node cannot withhold a deposit address by denying the account or by being down', async t => {
  const of = { account: id, asset: 'btc', purpose: 'repay' } as const
  const { cluster, liar, honest } = await between(t)
  const denying = await cluster.add(
    t,
    on('/v1/accounts/', a => Object.assign(a, { addresses: [] })),
  )
  await depositAddress(await connect({ nodes: [honest, denying.url, liar], pin }), of)
  denying.stop()
  await depositAddress(await connect({ nodes: [honest, denying.url], pin }), of)
})

test("a wallet's chain, with which its account would be one that nobody can open", async t => {
  const { c } = await between(
    t,
    on('/v1/cluster', a => a.chains.unshift({ name: 'invented', caip2: 'eip155:999' })),
  )
  assert.equal(accountOf(c, wallet.address), id)
})

test('an asset that a vote listed: no deposit address for a token or decimals that only one node reports', async t => {
  const dai = { id: 'dai.eth', symbol: 'DAI', decimals: 18, chain: 'eth', caip2: pin.chains.eth, token: `0x${'11'.repeat(20)}`, pool: true }
  const lists = (...assets: Json[]) => on('/v1/assets', a => Object.assign(a, { assets }))
  const cluster = new Cluster()
  cluster.nonces.set(id, 4n)
  const [liar, honest] = [await cluster.add(t), await cluster.add(t, lists(dai))]
  const deposit = async (told: Json, nodes = [liar.url, honest.url]) => {
    liar.lie = lists(told)
    const c = await connect({ nodes, pin })
    liar.lie = lists(dai) // What counts is the description that the client holds.
    return depositAddress(c, { account: id, asset: told.id, purpose: 'supply' })
  }
  const lies = [{ token: `0x${'22'.repeat(20)}` }, { token: '' }, { decimals: 20 }, { caip2: 'eip155:10' }, { chain: 'btc' }]
  for (const lie of [...lies, { symbol: 'USDT' }, { id: 'invented' }])
    await assert.rejects(deposit({ ...dai, ...lie }), is('NODES_DISAGREE'), JSON.stringify(lie))
  assert.match((await deposit(dai)).address, /^0x/)
  honest.stop()
  await assert.rejects(deposit(dai), is('NO_ANSWER'))
  assert.match((await deposit(dai, [liar.url])).address, /^0x/, 'a client with one node has chosen to trust it')
})

test("a wallet's own account: one node cannot hide it, which would divert deposits and requests to a linked account", async t => {
  const linked = 'ab'.repeat(16)
  const lists =
    (...accounts: string[]): Lie =>
    (path, _, to) =>
      path.startsWith('/v1/wallets/') && to.writeHead(200).end(JSON.stringify({ accounts, loans: [] }))
  const { cluster, c } = await between(t, lists(linked))
  cluster.nodes[1]!.lie = lists(linked, id)
  await assert.rejects(findAccount(c, wallet.signer), is('NODES_DISAGREE'))

  cluster.nodes[0]!.lie = lists(linked, id)
  cluster.nodes[1]!.stop()
  const { command } = await prepare(c, { action: 'Cancel', signer: wallet.signer })
  assert.equal(command.account, id, 'the own account is derived, so it needs no second node')
})

test('a nonce, with which a text that is refused today would count tomorrow', async t => {
  const { cluster, liar, honest } = await between(
    t,
    on(`/v1/accounts/${id}`, a => Object.assign(a, { nextNonce: a.nextNonce + 3 })),
  )
  const c = await connect({ nodes: [liar, honest, (await cluster.add(t)).url], pin })
  assert.equal((await prepare(c, { action: 'Cancel', signer: wallet.signer })).command.nonce, 4n)
})

test('a refusal of what is carried out: nobody signs a second text for it', async t => {
  for (const logIndex of [undefined, 101]) {
    const { cluster, c } = await between(t, (path, _, to) => {
      if (path.startsWith('/v1/requests?'))
        to.writeHead(422).end(JSON.stringify({ code: 'HEALTH_FACTOR', detail: 'no', retryable: false, logIndex }))
    })
    const repay = { action: 'Repay from supply', signer: wallet.signer, pool: 'btc', amount: '1' } as const
    const p = await prepare(c, repay)
    await assert.rejects(submit(c, p, await wallet.sign(p.text)), is('HEALTH_FACTOR'))
    await assert.rejects(prepare(c, repay), is('ALREADY_DONE'))
    assert.equal(cluster.nonces.get(id), 5n)
  }
})

test('a fee', async t => {
  const { cluster, c } = await between(t)
  const pay = { action: 'Withdraw', signer: wallet.signer, pool: 'usdt.eth', amount: '1000', to: wallet.address } as const
  assert.match((await prepare(c, pay)).text, /Max fee: 2\.000000 USDT/)
  cluster.nodes[0]!.lie = on('/v1/pools/usdt.eth', a => Object.assign(a.payoutFee, { suggestedMaxFee: '50000001' }))
  await assert.rejects(prepare(c, pay), is('FEE_DOUBTFUL'))
  assert.match((await prepare(c, { ...pay, maxFee: '60' })).text, /Max fee: 60\.000000 USDT/)
})

test('what a text is', async t => {
  const { c } = await between(t, (path, _, to) => {
    if (path.startsWith('/v1/requests/preview'))
      to.writeHead(400).end('{"code": "MALFORMED", "detail": "render it again", "retryable": false}')
  })
  await assert.rejects(prepare(c, { action: 'Cancel', signer: wallet.signer }), is('MALFORMED'))
})

test('a proof', async t => {
  const { account: proven, identity, genesis } = ledgerSample
  let served = ledgerSample.proof
  const node = await new Cluster().add(t, (path, answer, to) => {
    if (path.startsWith('/v1/cluster')) Object.assign(answer, identity)
    if (path.startsWith('/v1/genesis')) answer.genesis = genesis
    return path.includes('/proof') && to.end(JSON.stringify({ proof: served }))
  })
  const c = await connect({ nodes: [node.url] })
  const shown = await proof(c, proven)
  assert.deepEqual([shown.account, shown.pools[0]?.supplied, shown.pools[0]?.total], [proven, '1', '1.00000016'])
  assert.ok(shown.rootHeight > 0 && shown.height >= shown.rootHeight)
  await assert.rejects(proof(c, id), is('PROOF_INVALID'), "another account's")
  served = digit(served)
  await assert.rejects(proof(c, proven), is('PROOF_INVALID'), 'a digit')
})

test('reads come in whole coins', async t => {
  const { c } = await between(t)
  const first = await activities(c, id)
  const rest = await activities(c, id, { cursor: first.next! })
  assert.deepEqual(
    [...first.activities, ...rest.activities].map(a => a.amount),
    ['0.3', '0.2', '0.1'],
  )
  const waits = (await why(c, { outflow: 17 })) as Json
  assert.deepEqual([waits.id, waits.amount], ['17', '1.5'])
  assert.equal(((await why(c, { request: 'ab' })) as Json).id, 'ab')
})
