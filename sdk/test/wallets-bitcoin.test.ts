// Every call to Xverse and Leather, and every result, must pass the schemas that their makers publish. UniSat and OKX publish no
// package for their Bitcoin providers, so their doubles follow the makers' API references.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import * as leather from '@leather.io/rpc'
import * as sats from '@sats-connect/core'
import * as v from 'valibot'
import { assetOn, connectFails, fails, messageFor, nextChange, openPage, openWindow } from './page.js'

const mainnet = 'bip122:000000000019d6689c085ae165831e93'
const signet = 'bip122:00000008819873e925422c1ff0f99f7c'
const regtest = 'bip122:0f9188f13cb7b2c71f2a335e3a4fc328'
const btc = assetOn(mainnet, 'btc', 8)
// Well-known example addresses of each type.
const segwit = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'
const taproot = 'bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqzk5jj0'
const deposit = 'bc1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qccfmv3'
const testSegwit = 'tb1qw508d6qejxtdg4y5r3zarvary0c5xw7kxpjzsx'
const nested = '3J98t1WpEZ73CNmQviecrnyiWrnqRhWNLy'
const legacy = '1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN2'
const txid = 'ab'.repeat(32)

async function installed(t: TestContext, name: string, globals: object, chain = mainnet) {
  openWindow(globals)
  const page = await openPage(t, [{ ...btc, caip2: chain }], { '/v1/chains': { chains: [{ caip2: chain, feeRate: 4000 }] } })
  return page.find(name)
}

class UniSat extends EventEmitter {
  address = segwit
  chain = 'BITCOIN_MAINNET'
  switches = true
  sent: unknown[] = []
  requestAccounts = async () => [this.address]
  getAccounts = this.requestAccounts
  getChain = async () => ({ enum: this.chain })
  getBalanceV2 = async () => ({ available: 100_000, unavailable: 546, total: 100_546 })
  async switchChain(chain: string) {
    if (!this.switches) throw { code: 4001, message: 'User rejected the request.' }
    this.chain = chain
  }
  async signMessage(_: string, type: string) {
    if (type === 'bip322-simple' && !this.address.startsWith('bc1')) throw new Error('Not support address type to sign')
    return type
  }
  async sendBitcoin(to: string, satoshis: number) {
    this.sent.push([this.chain, to, satoshis])
    return txid
  }
}

test('UniSat signs with every type of address', async t => {
  const unisat = new UniSat()
  let wallet = await (await installed(t, 'UniSat', { unisat })).connect()
  for (const [address, scheme, type] of [
    [legacy, 'bip137', 'ecdsa'],
    [nested, 'bip137', 'ecdsa'],
    [taproot, 'bip322', 'bip322-simple'],
    [segwit, 'bip322', 'bip322-simple'],
  ] as const) {
    const changed = nextChange(wallet)
    unisat.address = address
    unisat.emit('accountsChanged', [address])
    wallet = (await changed)!
    assert.deepEqual([wallet.signer, wallet.scheme], [`${mainnet}:${address}`, scheme])
    assert.deepEqual(await wallet.sign(messageFor(wallet)), { scheme, signature: type })
  }
  assert.equal(unisat.listenerCount('accountsChanged'), 0)
})

test('UniSat never sends on Fractal, which has the addresses of Bitcoin', async t => {
  const unisat = new UniSat()
  const wallet = await (await installed(t, 'UniSat', { unisat })).connect()
  assert.deepEqual(await wallet.balance!(btc), { total: 100_546n, spendable: 98_000n })
  Object.assign(unisat, { chain: 'FRACTAL_BITCOIN_MAINNET', switches: false })
  await fails(wallet.balance!(btc), 'WRONG_NETWORK')
  await fails(wallet.send!(btc, deposit, 5000n), 'WRONG_NETWORK', true)
  unisat.switches = true
  await fails(wallet.send!(btc, testSegwit, 5000n), 'MALFORMED')
  assert.equal(await wallet.send!(btc, deposit, 5000n), txid)
  unisat.address = taproot
  await fails(wallet.send!(btc, deposit, 5000n), 'NOT_CONNECTED')
  assert.deepEqual(unisat.sent, [['BITCOIN_MAINNET', deposit, 5000]])
})

test('UniSat fails to connect with the codes of release 0.3.0', async t => {
  const unisat = Object.assign(new UniSat(), { chain: 'BITCOIN_TESTNET', address: testSegwit, switches: false })
  const found = await installed(t, 'UniSat', { unisat })
  await connectFails(found, 'MALFORMED', 'WRONG_NETWORK')
  unisat.getChain = () => Promise.reject(new Error('unknown method'))
  await connectFails(found, 'MALFORMED', 'WRONG_NETWORK')
  Object.assign(unisat, { requestAccounts: async () => [] })
  await connectFails(found, 'MALFORMED', 'NO_ADDRESS')
  unisat.requestAccounts = () => Promise.reject({ code: 4001, message: 'User rejected the request.' })
  await connectFails(found, 'NOT_SIGNED', 'DECLINED')
})

test('on regtest, a wallet on the main network signs but cannot send', async t => {
  const wallet = await (await installed(t, 'UniSat', { unisat: new UniSat() }, regtest)).connect()
  assert.equal(wallet.signer, `${regtest}:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080`)
  assert.deepEqual([wallet.send, wallet.balance], [undefined, undefined])
})

test('Xverse is told the network, signs and sends', async t => {
  const events = new EventEmitter()
  const state = { network: 'Mainnet', trusted: false, declines: false, sent: [] as unknown[] }
  const network = () => ({ bitcoin: { name: state.network }, stacks: { name: 'testnet' }, spark: { name: 'regtest' } })
  const account = () => {
    const address = state.network === 'Mainnet' ? segwit : testSegwit
    const addresses = [{ address, publicKey: '02', purpose: 'payment', addressType: 'p2wpkh', walletType: 'software' }]
    return { id: '0', walletType: 'software', network: network(), addresses }
  }
  const endpoint =
    <S extends v.GenericSchema<unknown, { method: string; params?: unknown }>>(
      request: S,
      result: v.GenericSchema,
      run: (params: v.InferOutput<S>['params']) => unknown,
    ) =>
    (message: object) =>
      v.parse(result, run(v.parse(request, message).params))
  const methods: Record<string, (message: object) => unknown> = {
    wallet_connect: endpoint(sats.connectRequestMessageSchema, sats.connectResultSchema, params => {
      // The schema has had this limit since @sats-connect/core 0.17.0.
      assert.ok(['Mainnet', 'Testnet', 'Signet', undefined].includes(params?.network))
      Object.assign(state, { trusted: true, network: params?.network ?? state.network })
      return account()
    }),
    wallet_disconnect: endpoint(sats.disconnectRequestMessageSchema, sats.disconnectResultSchema, () => {
      state.trusted = false
      events.emit(sats.disconnectEventName)
      return null
    }),
    wallet_getAccount: endpoint(sats.getAccountRequestMessageSchema, sats.getAccountResultSchema, account),
    wallet_getNetwork: endpoint(sats.getNetworkRequestMessageSchema, sats.getNetworkResultSchema, network),
    wallet_changeNetwork: endpoint(sats.changeNetworkRequestMessageSchema, sats.changeNetworkResultSchema, ({ name }) => {
      state.network = name
      return null
    }),
    getBalance: endpoint(sats.getBalanceRequestMessageSchema, sats.getBalanceResultSchema, () => ({
      confirmed: '9000',
      unconfirmed: '-1000',
      total: '8000',
    })),
    signMessage: endpoint(sats.signMessageRequestMessageSchema, sats.signMessageResultSchema, ({ address, protocol }) => ({
      address,
      protocol,
      signature: 'c2ln',
      messageHash: '',
    })),
    sendTransfer: endpoint(sats.sendTransferRequestMessageSchema, sats.sendTransferResultSchema, ({ recipients }) => {
      state.sent.push([state.network, recipients])
      return { txid }
    }),
  }
  const BitcoinProvider = {
    async request(method: string, params: unknown) {
      if (!state.trusted && method !== 'wallet_connect')
        return { error: { code: sats.RpcErrorCode.ACCESS_DENIED, message: 'Access denied.' } }
      if (state.declines && method === 'sendTransfer') return { error: { code: sats.RpcErrorCode.USER_REJECTION, message: '' } }
      return { result: methods[method]!({ jsonrpc: '2.0', id: '1', method, params }) }
    },
    addListener: (({ eventName, cb }) => {
      events.on(eventName, cb)
      return () => events.off(eventName, cb)
    }) satisfies sats.AddListener,
  }
  const found = await installed(t, 'Xverse', { XverseProviders: { BitcoinProvider } }, signet)
  assert.equal(await found.resume!(), undefined)
  const wallet = await found.connect()
  assert.equal((await found.resume!())?.signer, `${signet}:${testSegwit}`)
  assert.deepEqual(await wallet.sign(messageFor(wallet)), { scheme: 'bip137', signature: 'c2ln' })

  const coin = { ...btc, caip2: signet }
  assert.deepEqual(await wallet.balance!(coin), { total: 8000n, spendable: 6000n })
  state.network = 'Testnet4' // It has the addresses of Signet.
  assert.equal(await wallet.send!(coin, testSegwit, 5000n), txid)
  state.declines = true
  await fails(wallet.send!(coin, testSegwit, 5000n), 'NOT_SENT', true)
  assert.deepEqual(state.sent, [['Signet', [{ address: testSegwit, amount: 5000 }]]])

  const ended = nextChange(wallet)
  await wallet.disconnect!()
  assert.equal(await ended, undefined)

  state.network = 'Mainnet'
  const onRegtest = await installed(t, 'Xverse', { XverseProviders: { BitcoinProvider } }, regtest)
  assert.equal((await onRegtest.connect()).signer, `${regtest}:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080`)
  assert.equal(state.network, 'Regtest')
})

test('Leather signs and sends, and is resumed without a question', async t => {
  const state = { selected: segwit, declines: false, calls: [] as unknown[] }
  const key = { symbol: 'BTC', publicKey: '02', derivationPath: 'm', descriptor: '' }
  const addresses = [
    { symbol: 'STX', address: 'SP000000000000000000002Q6VF78', publicKey: '02' },
    { ...key, type: 'p2tr', address: taproot, tweakedPublicKey: '02' },
    { ...key, type: 'p2wpkh', address: segwit },
  ]
  const LeatherProvider = {
    async request(method: string, params: unknown) {
      if (state.declines)
        throw leather.createRpcErrorResponse('sendTransfer', { id: '1', error: { code: leather.RpcErrorCode.USER_REJECTION, message: '' } })
      const endpoint = [leather.getAddresses, leather.signMessage, leather.sendTransfer].find(e => e.method === method)!
      state.calls.push(endpoint.params.parse(params))
      return { result: endpoint.result.parse({ addresses, txid, signature: 'c2ln', address: state.selected, message: '' }) }
    },
  }
  const found = await installed(t, 'Leather', { LeatherProvider })
  await found.connect()
  const wallet = (await found.resume!())!
  const message = messageFor(wallet)
  assert.deepEqual(await wallet.sign(message), { scheme: 'bip322', signature: 'c2ln' })
  assert.equal(await wallet.send!(btc, deposit, 5000n), txid)
  assert.deepEqual(state.calls, [
    { network: 'mainnet' },
    { network: 'mainnet', message, paymentType: 'p2wpkh' },
    { network: 'mainnet', recipients: [{ address: deposit, amount: '5000' }] },
  ])
  state.selected = deposit
  await fails(wallet.sign(message), 'NOT_SIGNED')
  state.declines = true
  await fails(wallet.send!(btc, deposit, 5000n), 'NOT_SENT', true)
  await wallet.disconnect!()
  assert.equal(await found.resume!(), undefined)
})

test('OKX sends on the main network, and only signs on a test network', async t => {
  const bitcoin = Object.assign(new UniSat(), {
    connect: async () => ({ address: segwit }),
    getBalance: async () => ({ confirmed: 9000, unconfirmed: 1000, total: 10_000 }),
  })
  const okxwallet = { bitcoin, bitcoinSignet: { connect: async () => ({ address: testSegwit }) } }
  const wallet = await (await installed(t, 'OKX Wallet', { okxwallet })).connect()
  assert.deepEqual(await wallet.balance!(btc), { total: 10_000n, spendable: 7000n })
  await wallet.send!(btc, deposit, 5000n)
  assert.deepEqual(bitcoin.sent, [['BITCOIN_MAINNET', deposit, 5000]])
  const onSignet = await (await installed(t, 'OKX Wallet', { okxwallet }, signet)).connect()
  assert.deepEqual([onSignet.signer, onSignet.send], [`${signet}:${testSegwit}`, undefined])
})

test('Xverse is asked for BIP-322 on a Taproot address', async t => {
  const request = async (_: string, { protocol }: { protocol?: string }) => ({
    result: { addresses: [{ address: taproot }], signature: protocol },
  })
  const wallet = await (await installed(t, 'Xverse', { XverseProviders: { BitcoinProvider: { request } } })).connect()
  assert.deepEqual(await wallet.sign(messageFor(wallet)), { scheme: 'bip322', signature: 'BIP322' })
})

test('Phantom is not offered for Bitcoin', async t => {
  openWindow({ phantom: { bitcoin: {} }, unisat: new UniSat() })
  const page = await openPage(t, [btc])
  await page.find('UniSat')
  assert.deepEqual(
    page.lists.at(-1)?.map(found => found.name),
    ['UniSat'],
  )
})
