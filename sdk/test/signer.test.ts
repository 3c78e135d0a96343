import assert from 'node:assert/strict'
import test from 'node:test'
import { accountOf, CofferError, connect, prepare, submit } from '../src/index.js'
import { signerOn, withScheme } from '../src/signer.js'
import { Cluster } from './mock.js'
import { testWallet } from './wallet.js'

const [bitcoin, ethereum, solana, icp] = ['bip122:000000000019d6689c085ae165831e93', 'eip155:1', 'solana:5eykt4Us', 'icp:1'] as const
const chains = [bitcoin, ethereum, solana, icp, 'eip155:10']
const address = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'

test('a plain address is placed on the chain that uses its format', () => {
  for (const [chain, plain] of [
    [ethereum, address],
    [bitcoin, 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'],
    [bitcoin, '1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN2'],
    [bitcoin, '3J98t1WpEZ73CNmQviecrnyiWrnqRhWNLy'],
    [solana, 'So11111111111111111111111111111111111111112'],
    [solana, 'Bc1111111111111111111111111111111111111112A'],
    [icp, 'ryjl3-tyaaa-aaaaa-aaaba-cai'],
  ] as const) {
    assert.equal(signerOn(chains, plain), `${chain}:${plain}`)
  }
  assert.equal(signerOn(chains, ` ${address.toLowerCase()}\n`), `${ethereum}:${address}`)
  assert.equal(signerOn(chains, `eip155:10:${address}`), `eip155:10:${address}`)
  assert.throws(() => signerOn([bitcoin], address), /not on any chain that this cluster accepts: bip122:/)
  assert.throws(() => signerOn(chains, address.replace('aA', 'Aa')), /invalid checksum/)
})

test('a private key in place of an address or a signature is rejected and not quoted', () => {
  for (const key of [`0x${'ab'.repeat(32)}`, 'ab'.repeat(32), 'K'.repeat(52), '5'.repeat(88)]) {
    const rejected = (e: unknown): boolean => e instanceof CofferError && e.code === 'MALFORMED' && !e.message.includes(key.slice(0, 20))
    assert.throws(() => signerOn(chains, key), rejected)
    assert.throws(() => withScheme(key), rejected)
  }
})

test('requests take a plain address and a string signature', async t => {
  const cluster = new Cluster()
  const c = await connect({ nodes: [(await cluster.add(t)).url] })
  const [wallet, other] = [testWallet(), testWallet()]
  assert.equal(accountOf(c, wallet.address), accountOf(c, wallet.signer))

  const opening = await prepare(c, { action: 'Open account', signer: wallet.address })
  const signed = await wallet.sign(opening.text)
  assert.deepEqual(withScheme(signed.signature), signed)
  await assert.rejects(submit(c, opening, 'AQID'), /pass \{ scheme, signature \}/)
  assert.deepEqual(cluster.posted, [])
  assert.equal((await submit(c, opening, signed.signature)).account, accountOf(c, wallet.signer))

  const link = await prepare(c, { action: 'Link wallet', signer: wallet.address, newWallet: other.address })
  assert.ok(link.text.includes(`\nNew wallet: ${other.signer}\n`))
})
