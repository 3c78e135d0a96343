/** Opens the files that each release wrote. cmd/coffer/stored_files_test.go does the same with the command line. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import test, { type TestContext } from 'node:test'
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { decode, field, number, raw } from '../src/cbor.js'
import { readKit } from '../src/escrow/kit.js'
import { type Coffer, connect, prepare, submit } from '../src/index.js'
import { deriveAddress, verifyProof } from '../src/keys/index.js'
import type { PaymentStore } from '../src/payment-record.js'
import { parseReceipt } from '../src/unsigned/index.js'
import { Cluster, type Json } from './mock.js'

const samples = new URL('../../../cmd/coffer/testdata/stored/', import.meta.url)

for (const release of readdirSync(samples).filter(name => /^\d/.test(name))) {
  const read = (name: string): string => readFileSync(new URL(`${release}/${name}`, samples), 'utf8')
  const { Wallet: wallet, ...printed }: Json = JSON.parse(read('printed.json'))
  const { proof } = JSON.parse(read('proof.json'))
  const genesis = field(decode(hexToBytes(proof)), 1)
  const version = Number(number(field(genesis, 1)))

  /** Connects with the stored pin to a node that has the release's genesis. */
  async function connected(t: TestContext, cluster = new Cluster(), payments?: PaymentStore): Promise<Coffer> {
    const { url } = await cluster.add(t, (path, answer) => {
      if (path.startsWith('/v1/genesis')) answer.genesis = bytesToHex(raw(genesis))
      const chains = Object.entries(wallet.pin.chains).map(([name, caip2]) => ({ name, caip2 }))
      if (path.startsWith('/v1/cluster')) Object.assign(answer, wallet.pin, { chains })
    })
    return connect({ nodes: [url], pin: JSON.parse(read('sdk-pin.json')), ...(payments && { payments }) })
  }

  test(`the proof of ${release} verifies, unless it is altered`, () => {
    assert.equal(verifyProof(wallet.pin.genesis, proof).account, wallet.account)
    assert.throws(() => verifyProof(wallet.pin.genesis, proof.slice(0, -1) + (proof.endsWith('0') ? '1' : '0')))
  })

  if (version >= 2)
    test(`the pin of ${release} derives the same addresses`, async t => {
      const { pin } = await connected(t)
      assert.deepEqual(pin, JSON.parse(read('sdk-pin.json')))
      for (const [asset, chain] of [
        ['btc', 'btc'],
        ['usdt.eth', 'eth'],
      ] as const) {
        const { address, taproot } = deriveAddress(pin, { account: wallet.account, chain, purpose: 'supply' })
        assert.equal(taproot ?? address, printed.DepositAddresses[asset].trim())
      }
    })

  if (version >= 4)
    test(`the recovery kits of ${release} yield the escrow's address`, () => {
      for (const file of ['kit.txt', 'sdk-kit.txt']) assert.equal(readKit(read(file)).address, printed.Escrow.address)
    })

  if (version >= 5)
    test(`the receipts of ${release} yield the loan's terms`, async t => {
      const c = await connected(t)
      for (const file of ['receipt.txt', 'sdk-receipt.txt']) {
        const { account, text } = parseReceipt(c, read(file))
        assert.deepEqual([account, text], [printed.Loan.account, printed.Loan.receipt])
      }
    })

  if (version >= 6)
    test(`the open payment of ${release} keeps its nonce`, async t => {
      let record = read('sdk-payments.json')
      const [open] = JSON.parse(record)
      const line = (name: string): string => new RegExp(`\n${name}: (.*)`).exec(open.text)![1]!
      const cluster = new Cluster()
      const update = (change: (before: string) => string): void => {
        record = change(record)
      }
      const c = await connected(t, cluster, { update })
      const ask = { action: 'Withdraw', signer: line('Signer'), pool: 'btc', amount: '0.1', to: line('To'), maxFee: '0.0001' } as const
      const repeat = () => prepare(c, ask, { idempotencyKey: open.key })
      const nonce = BigInt(line('Nonce'))

      cluster.nonces.set(line('Account'), nonce - 1n) // Without the record, the payment would take this nonce.
      await assert.rejects(repeat(), /an earlier signed request is waiting/)
      cluster.nonces.set(line('Account'), nonce)
      const prepared = await repeat()
      await assert.rejects(submit(c, prepared, { scheme: 'eip191', signature: 'bad' }))
      assert.equal(prepared.command.nonce, nonce)
      assert.deepEqual(JSON.parse(record), [open, { ...open, text: prepared.text }])
    })
}
