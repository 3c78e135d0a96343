// The vectors come from the Go package escrowwallet, whose transactions are tested on Bitcoin nodes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { scriptOf } from '../src/escrow/bitcoin.js'
import { contractOf } from '../src/escrow/contract.js'
import { collectionFee, keySigner, pastedKey, prepareExit, psbtSigner, recoveryKit, xOnlyKey } from '../src/escrow/index.js'
import { kitOf, readKit } from '../src/escrow/kit.js'
import { encodePsbt, signaturesIn } from '../src/escrow/psbt.js'
import { borrowerSignatures, digests, finish, probe, sweep, txidOf } from '../src/escrow/spend.js'
import { termsHash, validTerms } from '../src/escrow/terms.js'
import type { Json } from './mock.js'
import { mapsOf, psbtOf, signPsbt } from './psbt-wallet.js'

const vectors: Json[] = JSON.parse(
  readFileSync(new URL('../../../node/api/client/escrowwallet/testdata/vectors.json', import.meta.url), 'utf8'),
)
const [first] = vectors

for (const v of vectors) {
  const contract = contractOf(validTerms(v.terms), v.masterKey)

  test(`the address and the kit are those of Go: ${v.name}`, () => {
    assert.equal(bytesToHex(termsHash(contract.terms)), v.hash)
    assert.deepEqual([contract.clusterKey, contract.address, contract.descriptor], [v.clusterKey, v.address, v.descriptor])
    assert.equal(collectionFee(v.terms, 1), v.collectionFee)
    const essentials = (kit: string) => kit.match(/^bitcoin-cli.*|-----BEGIN[\s\S]*-----/gm)
    assert.equal(essentials(v.kit)?.length, 5)
    assert.deepEqual(essentials(kitOf(contract).text), essentials(v.kit))
    assert.equal(readKit(v.kit.replaceAll('\n', '\r\n')).address, v.address)
  })

  test(`the transactions are those of Go: ${v.name}`, () => {
    for (const kind of ['probe', 'release', 'exit'] as const) {
      const want = v[kind]
      const coins = want.coins.map((coin: Json, i: number) => ({ ...coin, permit: want.permits?.[i] }))
      const spend = kind === 'probe' ? { ...probe(contract), coins } : sweep(contract, kind, coins, want.to, want.feeRate)
      assert.deepEqual([txidOf(spend), spend.feeSats, digests(spend).map(bytesToHex)], [want.txid, want.fee, want.digests])
      assert.equal(finish(spend, want.signatures.map(hexToBytes)), want.transaction)
      const psbt = Buffer.from(want.psbt, 'base64')
      assert.equal(encodePsbt(spend), want.psbt)
      assert.equal(borrowerSignatures(spend, signaturesIn(spend, signPsbt(psbt, hexToBytes(v.borrowerPrivateKey)))).length, coins.length)
    }
    assert.equal(txidOf(probe(contract)), v.probe.txid)
  })
}

const secret = hexToBytes(first.borrowerPrivateKey)
const exit = prepareExit(first.kit, first.exit)
const signedBy = (reply: (psbt: Buffer) => string | Uint8Array) =>
  exit.sign(psbtSigner(first.terms.key, async psbt => reply(Buffer.from(psbt, 'base64'))))

test('a kit and a key make an exit, and a signed PSBT is read in every usual form', async () => {
  assert.deepEqual([exit.txid, exit.feeSats, exit.sats], [first.exit.txid, first.exit.fee, 50_123_456 - first.exit.fee])
  const finalized = (psbt: Buffer) =>
    psbtOf(
      mapsOf(psbt).map(map => map.map(([key, value]) => (key[0] === 0x14 ? [Buffer.of(8), Buffer.of(1, 64, ...value)] : [key, value]))),
    )
  const forms: ((psbt: Buffer) => string | Uint8Array)[] = [
    psbt => psbt,
    psbt => psbt.toString('hex').toUpperCase(),
    psbt => ` ${psbt.toString('base64').replace(/.{64}/g, '$&\r\n')}\n`,
    psbt => Buffer.from(JSON.stringify({ psbt: psbt.toString('base64'), complete: false }, null, 2)),
    psbt => Buffer.from(`\ufeff${psbt.toString('base64')}\r\n`, 'utf16le'),
    psbt => Buffer.from(`\ufeff${psbt.toString('base64')}`, 'utf16le').swap16(),
    finalized,
  ]
  const transactions = [await exit.sign(keySigner(secret))]
  for (const form of forms) transactions.push(await signedBy(psbt => form(signPsbt(psbt, secret))))
  const unsigned = (hex: string) => hex.replace(/0340[0-9a-f]{128}(?=2620)/g, '')
  for (const hex of transactions) assert.equal(unsigned(hex), unsigned(first.exit.transaction))
})

test('a valid permit unlocks the kit, and a kit that names its wallet is still read', () => {
  const coins = [{ ...first.release.coins[0], permit: first.release.permits[0] }]
  const contract = readKit(recoveryKit({ ...first, coins }).text)
  assert.equal(contract.address, first.address)
  const { text } = kitOf(contract, 'UniSat\n-----BEGIN COFFER ESCROW-----')
  assert.match(text, /^Your wallet: +UniSat /m)
  assert.equal(readKit(text).address, first.address)
})

test('a PSBT that is unsigned, changed or cut short is refused with its cause', async () => {
  await assert.rejects(
    signedBy(psbt => psbt),
    /returned no signature/,
  )
  await assert.rejects(
    signedBy(() => first.release.psbt),
    /different transaction/,
  )
  await assert.rejects(
    signedBy(() => 'hello'),
    /not a complete PSBT/,
  )
  await assert.rejects(exit.sign(keySigner(new Uint8Array(32).fill(9))), /another key/)
  for (let length = 0; length < 700; length += 23)
    await assert.rejects(
      signedBy(psbt => signPsbt(psbt, secret).subarray(0, length)),
      { code: 'MALFORMED' },
    )
})

test('an exit is refused for a damaged kit, and for coins, fees or addresses that would lose money', () => {
  assert.throws(() => prepareExit(first.kit.replace('"quorum": 2', '"quorum": 3'), first.exit), /damaged/)
  assert.throws(() => prepareExit(first.kit.slice(0, 500), first.exit), /not a recovery kit/)
  const [coin] = first.exit.coins
  for (const [change, message] of [
    [{ coins: [] }, /between 1 and 500 coins/],
    [{ coins: [coin, coin] }, /listed twice/],
    [{ coins: [{ ...coin, sats: 0.5 }] }, /cannot be worth/],
    [{ coins: [{ ...coin, sats: 600 }] }, /too little/],
    [{ feeRate: 2.5 }, /whole number of sat\/kvB/],
    [{ to: first.address }, /the escrow itself/],
    [{ to: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4' }, /not valid on the escrow's Bitcoin network/],
    [{ to: `${first.exit.to.slice(0, -1)}x` }, /not valid/],
  ] as const)
    assert.throws(() => prepareExit(first.kit, { ...first.exit, ...change }), message)
})

test('legacy addresses and pasted keys are understood', () => {
  const script = (address: string) => bytesToHex(scriptOf('bip122:000000000019d6689c085ae165831e93', address))
  assert.equal(script('1BgGZ9tcN4rm9KBzDn7KprQz87SZ26SAMH'), '76a914751e76e8199196d454941c45d1b3a323f1433bd688ac')
  assert.equal(script('3J98t1WpEZ73CNmQviecrnyiWrnqRhWNLy'), 'a914b472a266d0bd89c13706a4132ccfb16f7c3b9fcb87')
  assert.equal(xOnlyKey(` 03${first.terms.key.toUpperCase()}\n`), first.terms.key)
  assert.throws(() => xOnlyKey('f'.repeat(64)), /not a Bitcoin public key/)
  assert.equal(pastedKey(` 0x02${first.terms.key}\n`), first.terms.key)
  assert.throws(() => pastedKey(first.terms.key), /could be a private key/)
  const wif = `L${'V'.repeat(51)}`
  assert.throws(
    () => script(`p2wpkh:${wif}`),
    (error: Error) => !error.message.includes(wif),
  )
})
