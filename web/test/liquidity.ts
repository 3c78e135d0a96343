/** Supplies a testnet's pools, so that a suite can borrow whichever suites ran before it. */
import { setTimeout as pause } from 'node:timers/promises'
import { accountOf, type Coffer, pools, prepare, submit } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys'
import { command } from './browser.ts'
import { ethereumKey, personalSign } from './wallets.ts'

/** Supplies an amount, unless the pool already has a fifth of it. */
export async function provideLiquidity(c: Coffer, asset: string, amount: number) {
  const isLiquid = async () => (await pools(c)).some(pool => pool.id === asset && Number(pool.cash) > amount / 5)
  if (await isLiquid()) return
  const { address: signer, privateKey } = ethereumKey()
  const opening = await prepare(c, { action: 'Open account', signer })
  await submit(c, opening, { scheme: 'eip191', signature: personalSign(privateKey, `0x${Buffer.from(opening.text).toString('hex')}`) })
  const { address } = await depositAddress(c, { account: accountOf(c, signer), asset, purpose: 'supply' })
  await command('faucet', { asset: c.assets[asset]?.symbol, address, amount: String(amount) })
  while (!(await isLiquid())) await pause(500)
}
