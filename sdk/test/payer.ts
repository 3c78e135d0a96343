/** The SDK's part of node/api/client/histories_test.go. It reads one command from each line, and answers with one line. */
import { createInterface } from 'node:readline'
import { type Ask, accountOf, type Coffer, CofferError, connect, type Pin, prepare, submit } from '../src/index.js'
import { testWallet } from './wallet.js'

interface Order {
  key?: string
  loan: boolean
  cents: number
}

const wallet = testWallet()
const { signer } = wallet
let stored = ''
let c: Coffer | undefined
let call = new AbortController()

async function send(to: Coffer, ask: Ask, options: { signal?: AbortSignal; idempotencyKey?: string } = {}): Promise<void> {
  const prepared = await prepare(to, ask, options)
  await submit(to, prepared, await wallet.sign(prepared.text), { ...(options.signal && { signal: options.signal }) })
}

async function restart(nodes: string[], pin: Pin): Promise<string> {
  const isFirst = !c
  const update = (change: (before: string) => string): void => {
    stored = change(stored)
  }
  c = await connect({ nodes, pin, payments: { update } })
  if (isFirst) await send(c, { action: 'Open account', signer })
  return accountOf(c, signer)
}

async function pay(to: Coffer, { key, loan, cents }: Order): Promise<object> {
  call = new AbortController()
  const { signal } = call
  const terms = {
    signer,
    pool: 'usdt.eth',
    amount: (cents / 100).toFixed(2),
    to: '0x71C7656EC7ab88b098defB751B7401B5f6d8976F',
    maxFee: '5',
  }
  const collateral = { collateral: '0.1', collateralPool: 'btc', refundTo: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080' }
  const ask: Ask = loan ? { action: 'Open loan', ...terms, ...collateral } : { action: 'Borrow', ...terms }
  for (;;) {
    try {
      await send(to, ask, { signal, ...(key && { idempotencyKey: key }) })
      return { paid: true }
    } catch (e) {
      if (e instanceof CofferError && e.code === 'ALREADY_DONE') return { earlier: e.requestId, unknown: !e.logIndex }
      if (!/submit a Cancel/.test(String(e))) return { error: String(e) }
    }
    const failure = await send(to, { action: 'Cancel', signer }, { signal }).catch(String)
    if (failure) return { error: failure }
  }
}

async function run(command: { nodes?: string[]; pin: Pin; order?: Order }): Promise<unknown> {
  if (command.nodes) return restart(command.nodes, command.pin)
  if (!c) throw new Error('the first command must name the nodes')
  if (command.order) return pay(c, command.order)
  await send(await connect({ nodes: c.nodes, pin: c.pin }), { action: 'Cancel', signer })
  return {}
}

createInterface({ input: process.stdin }).on('line', async line => {
  const command = JSON.parse(line)
  if (command.abort) call.abort()
  else process.stdout.write(`${JSON.stringify(await run(command))}\n`)
})
