// A plain address must lead to the same account as with the SDK of the previous release. All nodes here are honest.
import assert from 'node:assert/strict'
import test from 'node:test'
import { account, accountId, connect } from '../src/index.js'
import { genesisWith } from './certified.js'
import { Cluster } from './mock.js'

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
