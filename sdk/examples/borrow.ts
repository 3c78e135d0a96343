// A loan with one signature: COFFER_API=http://127.0.0.1:7001 node dist/examples/borrow.js
import { account, connect, prepare, submit, watch, wordsOf } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { testWallet } from './wallet.js'

const c = await connect({ nodes: (process.env.COFFER_API ?? 'http://127.0.0.1:7001').split(',') })
const wallet = testWallet() // in a browser, use findWallets from coffer-sdk/wallets

const p = await prepare(c, {
  action: 'Open loan',
  signer: wallet.signer,
  collateral: '0.5',
  collateralPool: 'btc',
  amount: '1000',
  pool: 'usdt.eth',
  to: wallet.address,
  refundTo: process.env.REFUND_TO ?? 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080',
  autoReturn: true, // once the debt is repaid, the collateral goes to refundTo
  overpaymentTo: wallet.address,
})
console.log(p.text)
if (p.preview.code !== 'OK') throw new Error(`the loan would be rejected: ${p.preview.detail ?? wordsOf(p.preview.code)}`)
const opened = await submit(c, p, await wallet.sign(p.text))

const loan = p.command.account
const to = await depositAddress(c, { account: loan, asset: 'btc', purpose: 'supply' })
console.log(`\nSend 0.5 BTC to ${to.address}`)

for await (const _ of watch(c, [`account:${loan}`], { after: opened.logIndex ?? 0 })) {
  const { outflow, status } = (await account(c, loan)).loan!
  if (status === 'expired') throw new Error('the loan expired before it was granted')
  if (!outflow) continue
  for await (const f of watch(c, [`outflow:${outflow}`], { after: opened.logIndex ?? 0 })) {
    if (f.kind === 'ledger' && f.events.some(e => e.note === 'PAID')) break
  }
  console.log(`The loan of 1,000 USDT, minus the network fee, was paid to ${wallet.address}`)
  break
}
