/** The SDK's part of cmd/coffer/stored_files_write_test.go. It writes what the app saves, for the loans of the command line. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { kitOf, readKit } from '../src/escrow/kit.js'
import { type Ask, connect, prepare, submit } from '../src/index.js'
import { parseReceipt, receiptFile } from '../src/unsigned/index.js'
import { testWallet } from './wallet.js'

const [node = '', dir = ''] = process.argv.slice(2)
process.chdir(dir)

let record = ''
const update = (change: (before: string) => string): void => {
  record = change(record)
}
const c = await connect({ nodes: [node], payments: { update } })
writeFileSync('sdk-pin.json', JSON.stringify(c.pin))
writeFileSync('sdk-kit.txt', kitOf(readKit(readFileSync('kit.txt', 'utf8')), 'Test wallet').text)
writeFileSync('sdk-receipt.txt', await receiptFile(c, parseReceipt(c, readFileSync('receipt.txt', 'utf8')), node))

const { signer, sign } = testWallet()
async function send(ask: Ask, options = {}): Promise<void> {
  const prepared = await prepare(c, ask, options)
  await submit(c, prepared, await sign(prepared.text), { signal: AbortSignal.timeout(10_000) })
}
await send({ action: 'Open account', signer })
const to = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
await assert.rejects(send({ action: 'Withdraw', signer, pool: 'btc', amount: '0.1', to }, { idempotencyKey: 'order-1' }))
assert.match(record, /order-1/)
writeFileSync('sdk-payments.json', record)
