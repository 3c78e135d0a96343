import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { account, accountOf, type Coffer, connect, prepare, submit, toUnits, watch } from '../src/index.js'
import { depositAddress } from '../src/keys/index.js'
import { testWallet } from './wallet.js'

// These tests need a running `coffer testnet --chains btc,eth --dir DIR`. Run them with COFFER_TESTNET=DIR npm test.
const dir = process.env.COFFER_TESTNET ?? ''
const skip = existsSync(join(dir, 'testnet.json')) ? false : 'COFFER_TESTNET names no running testnet'
const nodes: string[] = skip ? [] : JSON.parse(readFileSync(join(dir, 'network.json'), 'utf8')).api

async function faucet(asset: string, address: string, amount: string): Promise<void> {
  const { url, token } = JSON.parse(readFileSync(join(dir, 'testnet.json'), 'utf8'))
  const answer = await fetch(`${url}/faucet`, {
    method: 'POST',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ asset, address, amount }),
  })
  assert.ok(answer.ok, await answer.text())
}

/** Waits for an event after which the account satisfies `wanted`. */
async function until(c: Coffer, id: string, wanted: (a: Awaited<ReturnType<typeof account>>) => boolean): Promise<void> {
  const now = await account(c, id)
  if (wanted(now)) return
  for await (const _ of watch(c, [`account:${id}`], { after: now.asOf })) if (wanted(await account(c, id))) return
}

test('a wallet deposits, borrows, sees it paid, and repays', { skip, timeout: 1_500_000 }, async t => {
  const c = await connect({ nodes })
  const lender = testWallet()
  const wallet = testWallet()
  for (const w of [lender, wallet]) {
    const p = await prepare(c, { action: 'Open account', signer: w.signer })
    assert.equal(p.preview.code, 'OK')
    const r = await submit(c, p, await w.sign(p.text))
    assert.equal(r.account, accountOf(c, w.signer))
    assert.deepEqual((await submit(c, p, await w.sign(p.text))).logIndex, r.logIndex) // It is the same request.
  }
  t.diagnostic('both accounts are open')
  const id = accountOf(c, wallet.signer)
  const supply = await depositAddress(c, { account: accountOf(c, lender.signer), asset: 'usdt.eth', purpose: 'supply' })
  await faucet('USDT', supply.address, '30000')
  await faucet('BTC', (await depositAddress(c, { account: id, asset: 'btc', purpose: 'supply' })).address, '0.2')
  const inUSDT = (a: Awaited<ReturnType<typeof account>>) => a.health.positions.find(p => p.pool === 'usdt.eth')!
  await until(c, id, a => toUnits(inUSDT(a).maxBorrow, 6) >= toUnits('4000.5', 6))
  t.diagnostic('the deposit counts as collateral')

  const asked = { action: 'Borrow', signer: wallet.signer, pool: 'usdt.eth', amount: '4000.5', to: wallet.address.toLowerCase() } as const
  const p = await prepare(c, asked)
  assert.match(p.text, /Amount: 4000\.500000 USDT/)
  assert.equal(p.preview.code, 'OK')
  const second = await prepare(c, { ...asked, amount: '50', maxFee: '6' }) // two at once
  const r = await submit(c, p, await wallet.sign(p.text))
  const also = await submit(c, second, await wallet.sign(second.text))
  for (const outflow of [r.outflow!, also.outflow!]) {
    let paid = false
    for await (const f of watch(c, [`outflow:${outflow}`], { after: r.logIndex! })) {
      paid = f.kind === 'ledger' && f.events.some(e => e.name === 'outflow-state' && e.note === 'PAID')
      if (paid) break
    }
    assert.ok(paid)
  }
  t.diagnostic('both payouts are paid')
  const owed = inUSDT(await account(c, id))
  assert.ok(toUnits(owed.owed, 6) >= toUnits('4050.5', 6))
  await faucet('USDT', (await depositAddress(c, { account: id, asset: 'usdt.eth', purpose: 'repay' })).address, owed.fullRepay!)
  await until(c, id, a => inUSDT(a).owed === '0')
})
