/** The case of TestSDKOnAPrunedLoan in node/api/client. */
import assert from 'node:assert/strict'
import { type Ask, connect, prepare, submit } from '../src/index.js'
import { testWallet } from './wallet.js'

const [node = '', pin = ''] = process.argv.slice(2)
const wallet = testWallet()
const c = await connect({ nodes: [node], pin: JSON.parse(pin) })
const ask: Ask = {
  action: 'Open loan',
  signer: wallet.signer,
  collateral: '0.1',
  collateralPool: 'btc',
  amount: '100',
  pool: 'usdt.eth',
  to: '0x71C7656EC7ab88b098defB751B7401B5f6d8976F',
  maxFee: '5',
  refundTo: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080',
}
async function open(idempotencyKey = ''): Promise<string> {
  const p = await prepare(c, ask, { idempotencyKey })
  await submit(c, p, await wallet.sign(p.text))
  return p.command.account
}
await fetch(`${node}/keep?id=${await open()}`)
const first = await open('order')
await fetch(`${node}/fund?id=${first}`)
const second = await open('order').catch(e => {
  assert.equal(e.code, 'ALREADY_DONE')
  return e.result.account
})
if (second !== first) console.error(`the key opened loan ${first}, and then loan ${second}`)
process.exit(second === first ? 0 : 1)
