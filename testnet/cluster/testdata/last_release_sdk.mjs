// TestLastReleaseClients runs this program inside the last release's SDK package.
// Arguments: a node's URL, the coffer program, the testnet's directory, and the amount of USDT whose loan the node falsely rejects.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { account, checksummed, connect, prepare, read, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'

const [node, coffer, dir, deniedAmount] = process.argv.slice(2)
const c = await connect({ nodes: [node] })

const key = secp256k1.utils.randomSecretKey()
const hex = bytes => Buffer.from(bytes).toString('hex')
const signer = checksummed(hex(keccak_256(secp256k1.getPublicKey(key, false).slice(1)).slice(12)))

function personalSign(text) {
  const hash = keccak_256(Buffer.from(`\x19Ethereum Signed Message:\n${Buffer.byteLength(text)}${text}`))
  const signature = secp256k1.sign(hash, key, { prehash: false, format: 'recovered' })
  return `0x${hex(signature.slice(1))}${(27 + signature[0]).toString(16)}`
}

async function request(fields) {
  const p = await prepare(c, { signer, ...fields })
  assert.equal(p.preview.code, 'OK')
  return submit(c, p, personalSign(p.text), { patience: 300_000 })
}

const testnet = (...args) => execFileSync(coffer, ['testnet', ...args, '--dir', dir])

async function send(id, asset, purpose, amount) {
  const to = await depositAddress(c, { account: id, asset, purpose })
  testnet('faucet', asset, to.taproot ?? to.address, amount)
  if (asset === 'btc') testnet('mine', '6')
}

async function until(what, condition) {
  console.log(`waiting until ${what}`)
  while (!(await condition().catch(error => assert.ok(error.retryable, error)))) await sleep(500)
}

const usdt = async id => (await account(c, id)).health.positions.find(({ pool }) => pool === 'usdt.eth')
const paid = async id => id && (await read(c, '/v1/outflows/{id}', { id })).paid
const borrow = amount => request({ action: 'Borrow', pool: 'usdt.eth', amount, to: signer })

const { account: own } = await request({ action: 'Open account' })
const { account: loan } = await request({
  action: 'Open loan', amount: '1000', pool: 'usdt.eth', to: signer,
  collateral: '0.1', collateralPool: 'btc', refundTo: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080',
})
await send(own, 'btc', 'supply', '0.1')
await send(loan, 'btc', 'supply', (await account(c, loan)).loan.deposit.amount)

await until('the account can borrow', async () => Number((await usdt(own)).maxBorrow) > 2000)
await assert.rejects(borrow(deniedAmount), { code: 'PAUSED' })
await assert.rejects(borrow('600'), { code: 'ALREADY_DONE' })
const second = await borrow('600')

await until('the loan is paid', async () => paid((await account(c, loan)).loan.outflow))
await send(loan, 'usdt.eth', 'repay', (await usdt(loan)).fullRepay)
await until('the loan is repaid', async () => Number((await usdt(loan)).owed) === 0)
await until('the second payment is made', () => paid(second.outflow))
assert.equal(Math.floor((await usdt(own)).owed), Number(deniedAmount) + 600)
