// Signers outside the browser: their schemes, and their time to sign.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, prepare, submit } from '../src/index.js'
import { paste } from '../src/wallets/index.js'
import { Cluster, pin } from './mock.js'
import { messageFor } from './page.js'

const single = `${pin.chains.btc}:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080`
const multisig = `${pin.chains.btc}:bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry`
const compact = Buffer.alloc(65, 31)

test('the scheme of a pasted signature follows from the address and the signature', async () => {
  const principal = 'icp:1:ryjl3-tyaaa-aaaaa-aaaba-cai'
  for (const [signer, pasted, scheme] of [
    [single, ` "${compact.toString('base64')}"\n`, 'bip137'],
    [single, compact.toString('hex'), 'bip137'],
    [single, Buffer.alloc(107, 2).toString('base64'), 'bip322'],
    [single, 'no signature!', 'bip322'],
    ['eip155:1:0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf', compact.toString('hex'), 'eip191'],
    ['solana:test:So11111111111111111111111111111111111111112', 'ff'.repeat(64), 'solana'],
    [principal, { signature: '00', publicKey: '30'.repeat(44) }, 'ic-ed25519'],
    [principal, { signature: '00', publicKey: '30'.repeat(88) }, 'ic-secp256k1'],
  ] as const) {
    const wallet = paste(signer, undefined, async () => pasted)
    assert.equal((await wallet.sign(messageFor(wallet))).scheme, scheme)
  }
})

test('submit leaves a missing scheme to the node', async t => {
  const c = await connect({ nodes: [(await new Cluster().add(t)).url], pin })
  const p = await prepare(c, { action: 'Open account', signer: single })
  const fetched = t.mock.method(globalThis, 'fetch')
  await submit(c, p, { signature: compact.toString('base64') })
  assert.deepEqual(JSON.parse(String(fetched.mock.calls[0]?.arguments[1]?.body)), { text: p.text, signature: compact.toString('base64') })
})

test('an external signer gets the time that the ledger allows, and a node cannot claim much more', async t => {
  const node = await new Cluster().add(t)
  const c = await connect({ nodes: [node.url], pin })
  const ledgerTime = '2027-01-01T00:00:00Z'
  for (const [ask, claimed, seconds] of [
    [{ signer: single }, 600, 300],
    [{ signer: single, externalSigner: true }, 600, 600],
    [{ signer: single, externalSigner: true }, 120, 120],
    [{ signer: single, externalSigner: true }, -1, 300],
    [{ signer: single, externalSigner: true }, 1e9, 3600],
    [{ signer: multisig }, 600, 86_400],
    [{ signer: multisig }, 1e9, 86_400],
  ] as const) {
    node.lie = (_, answer) => void Object.assign(answer, { ledgerTime, maxExpirySeconds: claimed, maxMultisigExpirySeconds: claimed })
    const { command } = await prepare(c, { action: 'Open account', ...ask })
    assert.equal(Number(command.expires) - Date.parse(ledgerTime), 1000 * seconds)
  }
})
