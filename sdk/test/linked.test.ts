// Nodes that name an account for a wallet, truthfully or not.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import { account, accountId, accountsOf, connect, escrowId, findAccount, loanId, prepare } from '../src/index.js'
import { depositAddress } from '../src/keys/index.js'
import { provenRow } from '../src/keys/proof.js'
import { certify, genesis, genesisHash } from './certified.js'
import { Cluster, type Lie, ledgerSample, pin } from './mock.js'

const address = '0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf'
const signer = `eip155:1337:${address}`
const stranger = 'eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const linked = 'ab'.repeat(16)
const identity = { cluster: `coffer-test/${genesisHash.slice(0, 32)}`, genesis: genesisHash }
const genuine = () => certify(linked, [stranger, signer])

async function start(t: TestContext, ...lies: Lie[]) {
  const cluster = new Cluster()
  cluster.nonces.set(linked, 7n)
  for (const lie of lies)
    await cluster.add(t, (path, answer, to) => {
      if (path.startsWith('/v1/cluster')) Object.assign(answer, identity)
      if (path.startsWith('/v1/genesis')) answer.genesis = genesis
      return lie(path, answer, to)
    })
  return connect({ nodes: cluster.nodes.map(n => n.url), pin: { ...pin, ...identity } })
}

/** A node that names this account for the signer. */
const names =
  (id: string, proof: () => string | undefined): Lie =>
  (path, _, to) => {
    if (path.startsWith('/v1/wallets/')) return to.end(JSON.stringify({ accounts: [id] }))
    if (path.startsWith(`/v1/accounts/${address}`)) return to.end(JSON.stringify({ id }))
    if (!path.endsWith('/proof')) return false
    const hex = proof()
    return to.writeHead(hex ? 200 : 404).end(JSON.stringify(hex ? { proof: hex } : { code: 'UNKNOWN_PROOF', retryable: false }))
  }

test("the wallets are read from a proof of the ledger's own making", () => {
  const { identity, account, proof } = ledgerSample
  assert.deepEqual(
    provenRow(identity.genesis, account, proof).wallets.map(wallet => accountId(identity.cluster, wallet)),
    [account],
  )
})

test('a linked wallet signs for its account, although one node withholds or forges the proof', async t => {
  const honest = t.mock.fn(genuine)
  const current: Lie = (path, _, to) => path.startsWith('/v1/wallets/') && to.end(JSON.stringify({ accounts: [linked] }))
  const c = await start(
    t,
    current,
    names(linked, () => undefined),
    names(linked, honest),
  )
  const { command } = await prepare(c, { action: 'Cancel', signer })
  assert.deepEqual([command.account, command.nonce], [linked, 7n])
  const proofs = honest.mock.callCount()
  assert.deepEqual((await accountsOf(c, signer)).accounts, [linked])
  assert.equal(honest.mock.callCount(), proofs)
})

test('a new link is used once it is certified', async t => {
  const proofs = [certify(linked, [stranger]), genuine()]
  const c = await start(
    t,
    names(linked, () => proofs.shift()),
  )
  assert.equal(await findAccount(c, signer), linked)
  assert.equal((await account(c, address)).id, linked)
  assert.deepEqual(proofs, [])
})

const [loan, escrow] = [loanId(identity.cluster, signer, 3n), escrowId(identity.cluster, signer, 0n)]
for (const [lie, id, proof, code] of [
  ["a stranger's account", linked, certify(linked, [stranger]), 'LINK_UNPROVEN'],
  ['an account without a proof', linked, undefined, 'LINK_UNPROVEN'],
  ['an account with a forged proof', linked, certify(linked, [stranger, signer], { forged: true }), 'PROOF_INVALID'],
  ["an account with another one's proof", 'cd'.repeat(16), genuine(), 'PROOF_INVALID'],
  ['a simple loan', loan, certify(loan, [signer]), 'PROOF_INVALID'],
  ['an escrow loan', escrow, certify(escrow, [signer]), 'PROOF_INVALID'],
  ['an unsigned loan', linked, certify(linked, [`return/${signer}`]), 'PROOF_INVALID'],
] as const)
  test(`the only node cannot name ${lie} as a wallet's account`, async t => {
    let now = Date.now()
    t.mock.method(Date, 'now', () => now)
    const late = () => {
      now += 100_000 // The wait for a certificate is over.
      return proof
    }
    const c = await start(t, names(id, late))
    await assert.rejects(findAccount(c, signer), { code })
    await assert.rejects(accountsOf(c, signer), { code })
    await assert.rejects(account(c, address), { code })
  })

test('an old proof does not restore a link that another node denies', async t => {
  let unlinked = false
  const liar = names(linked, genuine)
  const c = await start(t, liar, (...call) => !unlinked && liar(...call))
  assert.equal(await findAccount(c, signer), linked)
  unlinked = true
  await assert.rejects(findAccount(c, signer), { code: 'NODES_DISAGREE' })
})

test("the error in place of a deposit address has none of a node's text", async t => {
  const node = await new Cluster().add(t)
  const c = await connect({ nodes: [node.url], pin })
  const bait = `send to ${stranger}`
  for (const [sent, code] of [
    ['HALTED', 'HALTED'],
    [bait, 'INVALID_ANSWER'],
  ]) {
    node.lie = (_path, _answer, to) => to.writeHead(409).end(JSON.stringify({ code: sent, detail: bait, accepted: bait, retryable: false }))
    const error = await depositAddress(c, { account: linked, asset: 'btc', purpose: 'supply' }).catch(e => e)
    assert.equal(error.code, code)
    assert.doesNotMatch(inspect(error), /send to/)
  }
})
