// The calls with which browser wallets sign for an escrow. Those to Xverse must pass the schemas that its maker publishes.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import * as sats from '@sats-connect/core'
import * as v from 'valibot'
import { assetOn, fails, openPage, openWindow } from './page.js'

const segwit = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'
const taproot = 'bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqzk5jj0'
const key = '79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798'
const psbt = 'cHNidP8A'

async function connected(t: TestContext, name: string, globals: object) {
  openWindow(globals)
  const page = await openPage(t, [assetOn('bip122:000000000019d6689c085ae165831e93', 'btc', 8)])
  return (await page.find(name)).connect()
}

test('UniSat and OKX are asked to sign with the untweaked key, and not to finalize', async t => {
  const provider = {
    requestAccounts: async () => [taproot],
    getPublicKey: async () => `02${key}`,
    connect: async () => ({ address: taproot, publicKey: key }),
    signPsbt: async (...call: unknown[]) => JSON.stringify(call),
  }
  for (const [name, globals] of Object.entries({ UniSat: { unisat: provider }, 'OKX Wallet': { okxwallet: { bitcoin: provider } } })) {
    const signer = await (await connected(t, name, globals)).escrowSigner!()
    assert.equal(signer.key, key)
    const toSignInputs = [0, 1].map(index => ({ index, address: taproot, useTweakedSigner: false, disableTweakSigner: true }))
    assert.deepEqual(JSON.parse(String(await signer.signPsbt(psbt, 2))), ['70736274ff00', { autoFinalized: false, toSignInputs }])
  }
})

test('Xverse signs with its Taproot key and does not broadcast, and its hardware accounts are refused', async t => {
  const state = { walletType: 'software', declines: false }
  const BitcoinProvider = {
    async request(method: string, params: unknown) {
      const { walletType } = state
      const addresses = v.parse(v.array(sats.addressSchema), [
        { address: segwit, publicKey: `03${'1'.repeat(64)}`, purpose: 'payment', addressType: 'p2wpkh', walletType },
        { address: taproot, publicKey: key, purpose: 'ordinals', addressType: 'p2tr', walletType },
      ])
      if (method !== 'signPsbt') return { result: { addresses, walletType } }
      if (state.declines) return { error: { code: sats.RpcErrorCode.USER_REJECTION, message: '' } }
      return { result: v.parse(sats.signPsbtResultSchema, { psbt: JSON.stringify(v.parse(sats.signPsbtParamsSchema, params)) }) }
    },
  }
  const wallet = await connected(t, 'Xverse', { XverseProviders: { BitcoinProvider } })
  const signer = await wallet.escrowSigner!()
  assert.equal(signer.key, key)
  assert.deepEqual(JSON.parse(String(await signer.signPsbt(psbt, 2))), { psbt, signInputs: { [taproot]: [0, 1] }, broadcast: false })
  state.declines = true
  await fails(signer.signPsbt(psbt, 1), 'NOT_SIGNED', true)
  state.walletType = 'ledger'
  await assert.rejects(wallet.escrowSigner!(), { code: 'CANNOT_SIGN_ESCROW', message: /hardware account/ })
})

test('Leather is refused with the reason', async t => {
  const globals = {
    LeatherProvider: { request: async () => ({ result: { addresses: [{ address: segwit }] } }) },
  }
  const message = /^Leather has .*Taproot scripts.*: use Xverse/
  await assert.rejects((await connected(t, 'Leather', globals)).escrowSigner!(), { code: 'CANNOT_SIGN_ESCROW', message })
})
