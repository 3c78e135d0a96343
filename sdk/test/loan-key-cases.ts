/** The cases of TestSDKLoanKeys in node/api/client. */
import assert from 'node:assert/strict'
import { connect, prepare, submit } from '../src/index.js'
import { testWallet } from './wallet.js'

const [name = '', node = '', pin = ''] = process.argv.slice(2)
const wallet = testWallet()
const c = await connect({ nodes: [node], pin: JSON.parse(pin) })
const terms = { collateral: '0.1', collateralPool: 'btc', amount: '100', pool: 'usdt.eth', maxFee: '5' }
const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'

/** Returns the account of the key's loan. */
async function open(idempotencyKey: string, to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'): Promise<string> {
  try {
    const p = await prepare(c, { action: 'Open loan', signer: wallet.signer, ...terms, to, refundTo }, { idempotencyKey })
    await submit(c, p, await wallet.sign(p.text))
    return p.command.account
  } catch (e) {
    const { result } = e as { result?: { account: string } }
    if (!result) throw e
    return result.account
  }
}

const cases: Record<string, () => Promise<void>> = {
  async anotherOrdersLoan() {
    await open('first')
    await open('first')
    await fetch(`${node}/wait?for=120h`)
    const second = await open('second', '0x52908400098527886E0F7030069857D2E4169EE7')
    assert.notEqual(await open('first'), second, "the key's result names the loan of another order")
  },
  async hiddenLoan() {
    const earlier = await open('')
    await fetch(`${node}/fund?id=${earlier}`)
    await fetch(`${node}/wait?for=25h`)
    await fetch(`${node}/hide?id=${earlier}`)
    await assert.rejects(open('order'), { code: 'ACCOUNT_EXISTS' })
    assert.notEqual(await open('order'), earlier)
  },
  async replayedProof() {
    await fetch(`${node}/keep?id=${await open('')}`)
    await fetch(`${node}/wait?for=120h`)
    const first = await open('order')
    await fetch(`${node}/fund?id=${first}`)
    assert.equal(await open('order'), first)
  },
}
await cases[name]!().catch(e => {
  console.error(e.code, e.message)
  process.exit(1)
})
process.exit(0)
