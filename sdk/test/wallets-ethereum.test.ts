// The provider, its events, its errors and its announcement are MetaMask's published code. viem decodes what the connector asks of it.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { BaseProvider, eip6963AnnounceProvider } from '@metamask/providers'
import { decodeFunctionData, encodeFunctionData, erc20Abi, type Hex, type RpcTransactionRequest, toHex, verifyMessage } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { walletLinks } from '../src/wallets/index.js'
import { assetOn, connectFails, fails, messageFor, nextChange, openPage, openWindow } from './page.js'

const chain = 'eip155:1'
const eth = assetOn(chain, 'eth', 18)
const usdt = assetOn(chain, 'usdt', 6, '0xdAC17F958D2ee523a2206206994597C13D831ec7')
const baseEth = assetOn('eip155:8453', 'eth.base', 18)
const baseUsdc = assetOn('eip155:8453', 'usdc.base', 6, '0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913')
const deposit = privateKeyToAccount(generatePrivateKey()).address
const txid = `0x${'ab'.repeat(32)}`
const declined = { code: 4001, message: 'User rejected the request.' }

class MetaMask extends BaseProvider {
  account = privateKeyToAccount(generatePrivateKey())
  network = '0x1'
  trusted = false
  sent: RpcTransactionRequest[] = []
  /** Results that replace the usual ones. An object with a code is an error. */
  instead: Record<string, unknown> = {}

  constructor() {
    super({ logger: { ...console, debug: () => undefined, error: () => undefined } })
    this._initializeState({ accounts: [], chainId: '0x1', isConnected: true })
    this._rpcEngine.push((request, response, _, end) => {
      this.#answer(request.method, (request.params ?? []) as never[]).then(result => {
        response.result = result as never
        end()
      }, end)
    })
  }

  select(accounts: string[]): void {
    this._handleAccountsChanged(accounts)
  }

  async #answer(method: string, [first]: never[]): Promise<unknown> {
    const other = this.instead[method]
    if (other !== undefined) return other instanceof Object ? Promise.reject(other) : other
    const accounts = () => (this.trusted ? [this.account.address.toLowerCase()] : [])
    switch (method) {
      case 'eth_requestAccounts':
        this.trusted = true
        return accounts()
      case 'eth_accounts':
        return accounts()
      case 'wallet_revokePermissions':
        this.trusted = false
        return null
      case 'eth_chainId':
        return this.network
      case 'wallet_switchEthereumChain':
        this.network = (first! as { chainId: string }).chainId
        return null
      case 'personal_sign':
        return this.account.signMessage({ message: { raw: first! } })
      case 'eth_getBalance':
        return toHex(10n ** 18n)
      case 'eth_gasPrice':
        return toHex(10n ** 9n)
      case 'eth_call':
        assert.deepEqual(first, {
          to: usdt.token,
          data: encodeFunctionData({ abi: erc20Abi, functionName: 'balanceOf', args: [this.account.address] }),
        })
        return toHex(5_000_000n, { size: 32 })
      case 'eth_sendTransaction':
        this.sent.push(first!)
        return txid
      default:
        throw { code: -32601, message: `${method} does not exist` }
    }
  }
}

function announce(name: string, provider: MetaMask): void {
  eip6963AnnounceProvider({
    info: { name, uuid: crypto.randomUUID(), icon: 'data:image/svg+xml;base64,PHN2Zy8+', rdns: 'io.metamask' },
    provider,
  })
}

async function installed(t: TestContext) {
  const provider = new MetaMask()
  openWindow({ ethereum: provider })
  announce('MetaMask', provider)
  const page = await openPage(t, [eth, usdt, baseEth, baseUsdc])
  return { provider, page, found: await page.find('MetaMask') }
}

test('a wallet is listed once, and one that announces itself late is added', async t => {
  const { page, found } = await installed(t)
  announce('Rabby', new MetaMask())
  assert.deepEqual(
    page.lists.map(list => list.map(f => f.name)),
    [['MetaMask'], ['MetaMask', 'Rabby']],
  )
  assert.equal(await page.find('MetaMask'), found)
})

test('a wallet that only sets window.ethereum signs', async t => {
  const provider = new MetaMask()
  openWindow({ ethereum: provider })
  const wallet = await (await (await openPage(t, [eth])).find('Browser wallet')).connect()
  const { address } = provider.account
  assert.equal(wallet.signer, `${chain}:${address}`)
  const message = messageFor(wallet)
  assert.ok(await verifyMessage({ address, message, signature: (await wallet.sign(message)).signature as Hex }))
})

test('a connection is resumed, follows the account, and ends', async t => {
  const { provider, found } = await installed(t)
  assert.equal(await found.resume!(), undefined)
  const wallet = await found.connect()
  assert.equal((await found.resume!())?.signer, wallet.signer)

  const changed = nextChange(wallet)
  provider.account = privateKeyToAccount(generatePrivateKey())
  provider.select([provider.account.address.toLowerCase()])
  const next = (await changed)!
  assert.equal(next.signer, `${chain}:${provider.account.address}`)
  await fails(wallet.send!(eth, deposit, 1n), 'NOT_CONNECTED')

  const ended = nextChange(next)
  await next.disconnect!()
  assert.equal(await found.resume!(), undefined)
  assert.equal(await ended, undefined)
})

test('ether and tokens are sent exactly, after a switch of network', async t => {
  const { provider, found } = await installed(t)
  const wallet = await found.connect()
  assert.deepEqual(await wallet.balance!(eth), { total: 10n ** 18n, spendable: 10n ** 18n - 1_200_000n * 10n ** 9n })
  assert.deepEqual(await wallet.balance!(usdt), { total: 5_000_000n, spendable: 5_000_000n })

  provider.network = '0x89'
  await fails(wallet.balance!(eth), 'WRONG_NETWORK')
  const units = 123_456_789_012_345_678_901n
  assert.equal(await wallet.send!(eth, deposit, units), txid)
  assert.equal(provider.network, '0x1')
  await wallet.send!(usdt, `${chain}:${deposit}`, units)

  const from = provider.account.address.toLowerCase()
  const [ether, { data, ...token } = {}] = provider.sent
  assert.deepEqual(ether, { from, chainId: '0x1', to: deposit, value: toHex(units) })
  assert.deepEqual(token, { from, chainId: '0x1', to: usdt.token, value: '0x0' })
  assert.deepEqual(decodeFunctionData({ abi: erc20Abi, data: data! }), { functionName: 'transfer', args: [deposit, units] })
})

test('a wallet sends on a further network, and remains the same signer there', async t => {
  const { provider, found } = await installed(t)
  const wallet = await found.connect()
  await fails(wallet.balance!(baseEth), 'WRONG_NETWORK')
  await fails(wallet.send!(baseUsdc, `${chain}:${deposit}`, 5n), 'MALFORMED')
  await wallet.send!(baseUsdc, deposit, 5n)
  assert.deepEqual(
    provider.sent.map(tx => [(tx as { chainId?: string }).chainId, tx.to]),
    [['0x2105', baseUsdc.token]],
  )
  assert.equal(provider.network, '0x2105')
  assert.equal((await wallet.balance!(baseEth)).total, 10n ** 18n)

  const again = await found.connect()
  const { address } = provider.account
  assert.equal(again.signer, `${chain}:${address}`)
  const message = messageFor(again)
  assert.ok(await verifyMessage({ address, message, signature: (await again.sign(message)).signature as Hex }))
})

test('nothing is sent on another network, or to a bad recipient', async t => {
  const { provider, found } = await installed(t)
  const wallet = await found.connect()
  for (const to of [usdt.token, `0x${'0'.repeat(40)}`, deposit.slice(0, -1), `eip155:10:${deposit}`])
    await fails(wallet.send!(usdt, to, 1n), 'MALFORMED')
  for (const units of [0n, -1n, 2n ** 256n]) await fails(wallet.send!(usdt, deposit, units), 'MALFORMED')
  await fails(wallet.send!({ ...eth, caip2: 'eip155:10' }, deposit, 1n), 'WRONG_NETWORK')

  provider.network = '0x89'
  provider.instead = { wallet_switchEthereumChain: declined }
  await fails(wallet.send!(eth, deposit, 1n), 'WRONG_NETWORK', true)
  provider.instead = { wallet_switchEthereumChain: null } // It reports success, and stays where it is.
  await fails(wallet.send!(eth, deposit, 1n), 'WRONG_NETWORK')
  assert.deepEqual(provider.sent, [])
})

test('errors name the step, and whether money may have moved', async t => {
  const { provider, found } = await installed(t)
  const wallet = await found.connect()
  provider.instead = { personal_sign: declined, eth_sendTransaction: declined }
  await fails(wallet.sign(messageFor(wallet)), 'NOT_SIGNED', true)
  await fails(wallet.send!(eth, deposit, 1n), 'NOT_SENT', true)
  for (const result of [{ code: -32603, message: 'Internal JSON-RPC error.' }, { code: -32000, message: 'already known' }, null]) {
    provider.instead = { eth_sendTransaction: result }
    await fails(wallet.send!(eth, deposit, 1n), 'SEND_UNKNOWN')
  }
  provider.instead = { eth_requestAccounts: declined }
  await fails(found.connect(), 'NOT_SIGNED', true)
  await connectFails(found, 'NOT_SIGNED', 'DECLINED')
  provider.instead = { eth_requestAccounts: { code: -32002, message: 'Already processing eth_requestAccounts.' } }
  await connectFails(found, 'NOT_SIGNED', 'WALLET_ERROR')
})

test('a wallet that shares no valid address fails as in release 0.3.0', async t => {
  let accounts: string[] = []
  openWindow({ ethereum: { request: async () => accounts } })
  const found = await (await openPage(t, [eth])).find('Browser wallet')
  await connectFails(found, 'MALFORMED', 'NO_ADDRESS')
  accounts = ['0x12']
  await connectFails(found, 'MALFORMED', 'WALLET_ERROR')
})

test('links into phone wallets keep the page and drop its credentials', () => {
  for (const { name, url } of walletLinks('https://user:secret@app.example/?a=1&b=2#/loan/7')) {
    assert.ok(decodeURIComponent(decodeURIComponent(url)).includes('app.example/?a=1&b=2#/loan/7'), name)
    assert.ok(url.startsWith('https://') && !url.includes('secret'), name)
    if (name !== 'MetaMask') assert.equal(new URL(url).hash, '', name)
  }
})

test('links into phone wallets can be limited to the wallets of one chain', () => {
  const on = (chain: string) => walletLinks('https://app.example/', chain).map(link => link.name)
  assert.deepEqual([on('bip122:000000000019d6689c085ae165831e93'), on('icp:mainnet')], [['Xverse', 'OKX Wallet'], []])
})
