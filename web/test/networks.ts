/** A rollup beside Ethereum, and the return of a stray token. ONLY=networks runs it against a testnet with the chains btc,eth,base. */
import assert from 'node:assert/strict'
import { accountOf, read } from 'coffer-sdk'
import { depositAddress } from 'coffer-sdk/keys/index.ts'
import type { Page } from 'playwright-core'
import { assertAccessible, button, cluster, command, heading, origin, picture, test, visit } from './browser.ts'
import { deadEnds } from './deadends.ts'
import { Provider } from './provider.ts'
import { rpc } from './rpc.ts'

const timeout = 120_000
const w = new Provider('Key Wallet')

async function connected(path: string) {
  const opened = await visit(path, {}, w.inject)
  await opened.page.locator('header .seek').first().click()
  await button(opened.page, w.name).click()
  return opened
}

async function inspect(page: Page, name: string) {
  assert.deepEqual(await deadEnds(page), [])
  await assertAccessible(page)
  await picture(page, name, true)
}

test('a wallet keeps its account on a rollup, and pays a deposit there', async () => {
  const c = await cluster()
  for (const asset of ['eth.base', 'usdc.base'])
    await command('faucet', { asset, address: w.key.address, amount: asset[0] === 'e' ? '1' : '50000' })
  w.network = 'base'
  const { page, done } = await connected('#/earn')
  await button(page, 'Supply USDC on Base').click({ timeout })
  await button(page, 'Open an account').click()
  assert.match(await page.locator('pre.text').innerText(), new RegExp(`\nSigner: ${c.pin.chains.eth}:`))
  await button(page, 'Sign').click()

  const account = accountOf(c, w.key.address)
  const shown = await page.locator('[data-address]').getAttribute('data-address')
  assert.equal(shown, (await depositAddress(c, { account, asset: 'eth', purpose: 'supply' })).address)
  await page.getByText('Send only USDC on Base (chain ID 1338)').waitFor()
  await page.getByText('coins on other networks, can be lost').click()
  await page.getByText('on Ethereum is an ordinary deposit').waitFor()
  w.network = 'ethereum'
  await page.getByLabel('USDC to send').fill('40000')
  await inspect(page, 'rollup-deposit')
  await button(page, /^Send 40000\sUSDC on Base$/).click()
  await heading(page, /^Your [\d,.]+\sUSDC is earning/)
  assert.deepEqual([w.network, w.requested.map(tx => tx.to)], ['base', [c.assets['usdc.base']?.token]])
  await done()
})

test('a stray token is returned, and the history shows it', async () => {
  const c = await cluster()
  const account = accountOf(c, w.key.address)
  const { address } = await depositAddress(c, { account, asset: 'usdc.base', purpose: 'supply' })
  const { token } = JSON.parse(await command('stray', { chain: 'base', address, amount: '12.5' })) as { token: string }
  const { page, done } = await connected(`#/return/${account}`)
  const contract = page.getByLabel('Token’s contract address')
  await page.getByLabel('Network', { exact: true }).selectOption('base')
  await contract.fill(c.assets['usdc.base']?.token ?? '')
  await page.getByText(/The token is listed as usdc\.base/).waitFor()
  await page.getByLabel('Network', { exact: true }).selectOption('eth')
  await contract.fill(token)
  await page.getByText(/No token with this contract address reports a balance on Ethereum/).waitFor()
  await inspect(page, 'return-obstacle')

  await page.getByLabel('Network', { exact: true }).selectOption('base')
  await page.getByText(/The contract calls this 12\.5 /).waitFor({ timeout })
  const units = await page.getByLabel('Amount in base units').inputValue()
  await page.getByLabel('Pay the fee from your supply of').selectOption('eth.base')
  await page.getByText(/ETH on Base is paid from this account’s supply, which is only 0\sETH/).waitFor()
  assert.ok(await button(page, 'Review return').isDisabled())
  await page.getByLabel('Pay the fee from your supply of').selectOption('usdc.base')
  await page.getByText('paid from your supply on Base, and not refunded').waitFor()
  await inspect(page, 'return')
  await button(page, 'Review return').click()
  assert.ok((await page.locator('pre.text').innerText()).includes(`From: eip155:1338:${address}\nToken: ${token}\nBase units: ${units}\n`))
  await button(page, 'Sign').click({ trial: true })
  await inspect(page, 'return-sign')
  await button(page, 'Sign').click()
  await heading(page, /^Token return on Base: Returned/)
  await inspect(page, 'return-result')
  const balanceOf = { to: token, data: `0x70a08231${w.key.address.slice(2).padStart(64, '0')}` }
  assert.equal(BigInt((await rpc('base', 'eth_call', [balanceOf, 'latest'])).result as string), BigInt(units))

  await page.goto(`${origin}/#/account`)
  await page.getByRole('row', { name: /Token return Returned: .* on Base .*USDC fee/ }).waitFor()
  await done()
})

test('an unlisted token that the node has seen is offered for return', async () => {
  const c = await cluster()
  const account = accountOf(c, w.key.address)
  const { address } = await depositAddress(c, { account, asset: 'eth', purpose: 'repay' })
  const { token } = JSON.parse(await command('stray', { chain: 'eth', address, amount: '3' })) as { token: string }
  const { page, done } = await connected('#/account')
  await page.getByRole('link', { name: 'Return token', exact: true }).first().waitFor({ timeout })
  await inspect(page, 'return-account')
  await page.getByRole('link', { name: 'Return token', exact: true }).first().click()
  await button(page, /^Select .* on Ethereum$/).click({ timeout })
  assert.equal(await page.getByLabel('Token’s contract address').inputValue(), token)
  await page.getByText(/The contract calls this 3 /).waitFor({ timeout })
  await inspect(page, 'return-seen')
  await done()
})

test('a loan is taken on the rollup, and an outage is shown beside its repayment', async () => {
  const c = await cluster()
  const { page, done } = await visit()
  await page.getByLabel('Asset to borrow').selectOption('usdc.base')
  await button(page, 'Try it with test coins').click({ timeout })
  await heading(page, /^You owe [\d,.]+\sUSDC/)
  await button(page, 'Repay').click()
  await page.locator('.slip .big', { hasText: /USDC on Base$/ }).waitFor()
  await command('outage', { chain: 'base', on: true })
  try {
    await page.getByText(/^Base has an outage\. Deposits and repayments/).waitFor({ timeout })
    await page.getByText(/A repayment that you send now may not count/).waitFor()
    await inspect(page, 'rollup-outage')
    assert.deepEqual(
      (await read(c, '/v1/cluster')).chains.flatMap(chain => (chain.stalled ? [chain.name] : [])),
      ['base'],
    )
  } finally {
    await command('outage', { chain: 'base', on: false })
  }
  await done()
})
