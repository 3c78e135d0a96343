import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Cbor, Certificate, type DerEncodedPublicKey, type HashTree, lookupResultToBuffer, reconstruct } from '@icp-sdk/core/agent'
import { DelegationChain, ECDSAKeyIdentity } from '@icp-sdk/core/identity'
import { p256 } from '@noble/curves/nist.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { base64 } from '@scure/base'
import { endOf, principalOfSession, sessionKey, sessionOf, signInSession } from '../src/wallets/icp-delegation.js'
import { canister, delegate, principalAt, rootKey } from './icp-provider.js'

const origin = 'https://coffer.example'
const delegateTo = (der: Uint8Array) => delegate('alice', origin, { publicKey: base64.encode(der), maxTimeToLive: '3600000000000' })
const own = await sessionKey()
const answer = await delegateTo(own.der)
const link = answer.signerDelegation[0]!

test("DFINITY's library accepts the certificate after the SDK has rewritten it, and derives the same principal", async () => {
  const session = sessionOf(answer, own)
  assert.equal(principalOfSession(session), principalAt('alice', origin))
  const signed = Cbor.decode<{ certificate: Uint8Array; tree: HashTree }>(session.delegations[0]!.signature)
  const certificate = await Certificate.create({ certificate: signed.certificate, rootKey, principal: { canisterId: canister } })
  const certified = lookupResultToBuffer(certificate.lookup_path(['canister', canister.toUint8Array(), 'certified_data']))
  assert.equal(bytesToHex(certified!), bytesToHex(await reconstruct(signed.tree)))
})

test('a request is signed under its domain, always with a low s, by a key that cannot be exported', async () => {
  const session = sessionOf(answer, own)
  for (let i = 0; i < 24; i++) {
    const { signature } = Cbor.decode<{ signature: Uint8Array }>(base64.decode((await signInSession(session, 'text')).signature))
    assert.ok(p256.verify(signature, utf8ToBytes('\x0ecoffer-requesttext'), own.der.subarray(26), { lowS: true }))
  }
  await assert.rejects(crypto.subtle.exportKey('pkcs8', session.key))
})

// With DELEGATION_VECTOR=../ledger/address/testdata/delegation.json, this renews the signature that the ledger's test verifies.
test('a chain through an intermediate key ends with its first expiry', async () => {
  const middle = await ECDSAKeyIdentity.generate()
  const first = await delegateTo(middle.getPublicKey().toDer())
  const ends = new Date(Date.now() + 600_000)
  const chain = await DelegationChain.create(middle, { toDer: () => own.der as DerEncodedPublicKey }, ends)
  const { delegation, signature } = chain.delegations[0]!
  const second = { delegation: { ...link.delegation, expiration: `${delegation.expiration}` }, signature: base64.encode(signature) }
  const session = sessionOf({ ...first, signerDelegation: [...first.signerDelegation, second] }, own)
  assert.equal(endOf(session), ends.getTime())
  assert.ok(!p256.Signature.fromBytes(session.delegations[1]!.signature).hasHighS())
  if (!process.env.DELEGATION_VECTOR) return
  const request = { principal: principalOfSession(session), text: 'a request', expires: Math.floor(ends.getTime() / 1000) }
  const vector = { rootKey: bytesToHex(rootKey), ...request, ...(await signInSession(session, request.text)) }
  await writeFile(process.env.DELEGATION_VECTOR, `${JSON.stringify(vector, null, 2)}\n`)
})

test('an answer that could never sign is refused when connecting', async () => {
  const changed = (fields: object) => ({ ...answer, signerDelegation: [{ ...link, delegation: { ...link.delegation, ...fields } }] })
  const filler = { ...link, signature: base64.encode(p256.sign(own.der, p256.utils.randomSecretKey())) }
  for (const [result, message] of [
    [changed({ targets: [canister.toText()] }), /restricted/],
    [changed({ permissions: 'queries' }), /restricted/],
    [changed({ pubkey: base64.encode((await sessionKey()).der) }), /session key/],
    [changed({ expiration: '-1' }), /malformed/],
    [{ ...answer, publicKey: base64.encode(own.der) }, /no canister/],
    [{ ...answer, signerDelegation: [] }, /session key/],
    [{ ...answer, signerDelegation: [link, filler, filler, filler, filler] }, /too long/],
    [{ ...answer, signerDelegation: [{ ...link, signature: 'AAAA' }] }, /malformed/],
    [null, /malformed/],
  ] as const)
    assert.throws(() => sessionOf(result, own), { code: 'NOT_CONNECTED', message })
})
