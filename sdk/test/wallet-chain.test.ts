// A plain address must lead to the same account as with the SDK of the previous release. All nodes here are honest.
import assert from 'node:assert/strict'
import test from 'node:test'
import { account, accountId, accountOf, connect } from '../src/index.js'
import { genesisWith } from './certified.js'
import { Cluster, type Lie, pin } from './mock.js'

const [mainnet, devnet] = ['solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp', 'solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1']

for (const [kind, wallets, listed] of [
  ['the second wallet chain of its format', [mainnet, devnet], devnet],
  ['another network than the wallet chain', [devnet], mainnet],
] as const)
  test(`an old and a new pin lead to the same account after a vote lists ${kind}`, async t => {
    const address = '9WzDXwBbmkg8ZTbNMqUxvQRAyrZzDsGYdLVL9zYtAWWM'
    const { hex, identity } = genesisWith([...wallets])
    const voted: Lie = (path, answer) => {
      if (path.startsWith('/v1/genesis')) answer.genesis = hex
      if (!path.startsWith('/v1/cluster')) return
      Object.assign(answer, identity, { walletChains: wallets.filter(id => id !== listed) })
      answer.chains.push({ name: 'sol', caip2: listed })
    }
    const cluster = new Cluster()
    const nodes = [(await cluster.add(t, voted)).url, (await cluster.add(t, voted)).url]
    const expected = accountId(identity.cluster, `${listed}:${address}`)
    assert.equal(accountOf(await connect({ nodes }), address), expected)
    assert.equal(accountOf(await connect({ nodes, pin: { ...pin, ...identity } }), address), expected)
  })

test('a plain address reads the account that its wallet opened on another wallet chain', async t => {
  const [chain, address] = ['eip155:8453', '0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf']
  const { hex, identity } = genesisWith([chain])
  const id = accountId(identity.cluster, `${chain}:${address}`)
  const node = await new Cluster().add(t, (path, answer, to) => {
    if (path.startsWith('/v1/genesis')) answer.genesis = hex
    if (path.startsWith('/v1/cluster')) Object.assign(answer, identity, { walletChains: [chain] })
    return path.startsWith(`/v1/accounts/${address}`) && to.end(JSON.stringify({ id }))
  })
  assert.equal((await account(await connect({ nodes: [node.url] }), address)).id, id)
})
