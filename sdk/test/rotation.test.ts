import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test, { type TestContext } from 'node:test'
import { account, type Code, CofferError, connect, type Pin } from '../src/index.js'
import { depositAddress, deriveAddress, repin } from '../src/keys/index.js'
import { Cluster, type Json, type Lie } from './mock.js'

// The Go tests write these answers of a node after two key rotations. The cluster has four members, and m is 3.
const vectors: Json = JSON.parse(readFileSync(new URL('../../testdata/rotation.json', import.meta.url), 'utf8'))
const wanted = { account: vectors.account, asset: 'btc', purpose: 'supply' } as const
const is = (code: Code) => (e: unknown) => e instanceof CofferError && e.code === code

async function rotated(t: TestContext, pin: Pin = vectors.pin) {
  const said = { notices: structuredClone(vectors.notices) as Json[], genesis: vectors.genesis as string, address: vectors.address }
  const cluster = new Cluster()
  cluster.nonces.set(vectors.account, 1n)
  const serve: Lie = (path, answer, to) => {
    if (path.startsWith('/v1/keys')) to.end(JSON.stringify({ notices: said.notices }))
    if (path.startsWith('/v1/cluster')) Object.assign(answer, { cluster: pin.cluster, genesis: pin.genesis, keys: pin.keys })
    if (path.startsWith('/v1/genesis')) answer.genesis = said.genesis
    if (path.startsWith('/v1/accounts')) answer.addresses = [said.address]
  }
  // The vectors have no account proof, so two nodes must confirm the address.
  const nodes = [(await cluster.add(t, serve)).url, (await cluster.add(t, serve)).url]
  const stored: Pin[] = []
  const c = await connect({ nodes, pin, onNewKeys: next => stored.push(structuredClone(next)) })
  return { said, stored, c }
}

test('a deposit address follows the signed keys, and the pin is handed over once', async t => {
  const { c, stored } = await rotated(t)
  assert.deepEqual(await depositAddress(c, wanted), vectors.address)
  await depositAddress(c, wanted)
  assert.deepEqual(stored, [{ ...vectors.pin, rotated: vectors.rotated }])
  assert.equal(vectors.pin.rotated, undefined)
})

const forgeries: Record<string, (n: Json) => unknown> = {
  'another ECDSA key': n => Object.assign(n, { ecdsa: vectors.notices[0].ecdsa }),
  'another Ed25519 key': n => Object.assign(n, { ed25519: vectors.notices[0].ed25519 }),
  'an older notice under a new number': n => Object.assign(n, vectors.notices[1], { generation: 3 }),
  'only m signers': n => n.signatures.pop(),
  'one signer repeated': n => n.signatures.fill(n.signatures[0]),
  'signatures that are not objects': n => n.signatures.fill(null),
}
for (const [name, forge] of Object.entries(forgeries)) {
  test(`a notice with ${name} leaves the pin unchanged`, async t => {
    const { c, said, stored } = await rotated(t)
    said.notices = [said.notices[2]]
    forge(said.notices[0])
    await assert.rejects(depositAddress(c, wanted), is('KEYS_UNCONFIRMED'))
    assert.deepEqual([c.pin, stored], [vectors.pin, []])
    assert.equal((await account(c, vectors.account)).id, vectors.account)
  })
}

test('the signers come from the pinned genesis alone', async t => {
  const { c, said } = await rotated(t)
  said.genesis = said.genesis.replace(vectors.notices[1].signatures[0].member, '00'.repeat(32))
  await assert.rejects(depositAddress(c, wanted), is('PIN_MISMATCH'))
})

test('an advanced pin does not go back when a node hides the rotation', async t => {
  const { c, said } = await rotated(t, { ...vectors.pin, rotated: vectors.rotated })
  said.notices.pop()
  said.address = deriveAddress(vectors.pin, { ...wanted, chain: 'btc' })
  await assert.rejects(depositAddress(c, wanted), is('ADDRESS_MISMATCH'))
  await assert.rejects(repin(c, vectors.notices[1].fingerprint), is('MALFORMED'))
  assert.deepEqual(c.pin.rotated, vectors.rotated)
})

test('repin accepts unsigned keys only by their own fingerprint', async t => {
  const { c, said } = await rotated(t)
  const { fingerprint, ecdsa } = vectors.notices[2]
  said.notices = [{ ...vectors.notices[2], signatures: [], ecdsa: vectors.notices[0].ecdsa }]
  await assert.rejects(repin(c, fingerprint), is('KEYS_UNCONFIRMED'))
  said.notices[0].ecdsa = ecdsa
  await repin(c, ` 0x${fingerprint.toUpperCase()}\n`)
  assert.deepEqual(await depositAddress(c, wanted), vectors.address)
})
