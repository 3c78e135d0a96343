import { bech32, bech32m } from '@scure/base'
import { type Coffer, CofferError, read } from '../index.js'
import * as providers from './bitcoin-providers.js'
import { accountChanged, after, type Discovery, foundOf, poll, recipientOf, requireChain } from './connector.js'
import { broadcast, step } from './errors.js'
import { asked, type Found, type Wallet, walletOf } from './wallet.js'

const networks: Record<string, providers.Network> = {
  'bip122:000000000019d6689c085ae165831e93': {
    name: 'Bitcoin Mainnet',
    prefix: 'bc',
    unisat: 'BITCOIN_MAINNET',
    xverse: 'Mainnet',
    leather: 'mainnet',
    okx: 'bitcoin',
  },
  'bip122:000000000933ea01ad0ee984209779ba': {
    name: 'Bitcoin Testnet3',
    prefix: 'tb',
    unisat: 'BITCOIN_TESTNET',
    xverse: 'Testnet',
    leather: 'testnet',
    okx: 'bitcoinTestnet',
  },
  'bip122:00000000da84f2bafbbc53dee25a72ae': {
    name: 'Bitcoin Testnet4',
    prefix: 'tb',
    unisat: 'BITCOIN_TESTNET4',
    xverse: 'Testnet4',
    leather: 'testnet4',
    okx: 'bitcoinTestnet',
  },
  'bip122:00000008819873e925422c1ff0f99f7c': {
    name: 'Bitcoin Signet',
    prefix: 'tb',
    unisat: 'BITCOIN_SIGNET',
    xverse: 'Signet',
    leather: 'signet',
    okx: 'bitcoinSignet',
  },
  'bip122:0f9188f13cb7b2c71f2a335e3a4fc328': {
    name: 'Bitcoin Regtest',
    prefix: 'bcrt',
    xverse: 'Regtest',
    leather: 'devnet',
    okx: 'bitcoin',
  },
}

interface Injected {
  unisat?: providers.UniSat
  XverseProviders?: { BitcoinProvider?: providers.Xverse }
  LeatherProvider?: providers.Rpc
  okxwallet?: Partial<Record<NonNullable<providers.Network['okx']>, providers.Okx>>
}

/** UniSat, Xverse, Leather and OKX. */
export const bitcoin: Discovery = (c, chain, report) => {
  const network = networks[chain]
  if (!network) return () => undefined
  const found = new Map<string, Found>()
  const add = <P>(name: string, provider: P | undefined, driver: (provider: P, network: providers.Network) => providers.Driver): void => {
    if (provider && !found.has(name)) found.set(name, connector(c, chain, network, name, driver(provider, network)))
  }
  return poll(() => {
    const injected = window as Injected
    add('UniSat', injected.unisat, providers.uniSat)
    add('Xverse', injected.XverseProviders?.BitcoinProvider, providers.xverse)
    add('Leather', injected.LeatherProvider, providers.leather)
    add('OKX Wallet', network.okx && injected.okxwallet?.[network.okx], providers.okx)
    report([...found.values()])
  })
}

function connector(c: Coffer, chain: string, network: providers.Network, name: string, driver: providers.Driver): Found {
  // A wallet that cannot be asked silently is resumed with its last address. Signing and sending still need the user's approval.
  const last = driver.current ? undefined : remembered(`coffer.address.${chain}.${name}`)
  const open = async (read: () => Promise<string | undefined>): Promise<Wallet | undefined> => {
    const address = await read()
    const opened = address ? wallet(c, chain, network, driver, address) : undefined
    last?.set(address)
    return opened
  }
  const { subscribe } = driver
  return foundOf({
    name,
    chain,
    connect: () => open(driver.connect),
    resume: () => open(driver.current ?? (async () => last?.get())),
    ...(subscribe && { subscribe: changed => subscribe(read => changed(() => open(read))) }),
    async disconnect() {
      last?.set(undefined)
      await driver.disconnect?.()
    },
  })
}

function remembered(key: string): { get(): string | undefined; set(value: string | undefined): void } {
  return {
    get: () => window.localStorage.getItem(key) ?? undefined,
    set(value) {
      try {
        if (value) window.localStorage.setItem(key, value)
        else window.localStorage.removeItem(key)
      } catch {
        // The browser blocks storage, so the connection ends with the page.
      }
    },
  }
}

const maxSatoshis = 21_000_000n * 100_000_000n
/** The wallet selects the coins, so the size of its transaction is unknown. This many virtual bytes spend six SegWit inputs. */
const reservedBytes = 500n

function wallet(c: Coffer, chain: string, network: providers.Network, driver: providers.Driver, address: string): Wallet {
  const signing: Wallet = {
    ...walletOf(`${chain}:${signerAddress(address, network)}`, driver.scheme(address), text => driver.sign(address, text)),
    escrowSigner: () =>
      step('NOT_CONNECTED', async () => {
        const { key, signPsbt, address: own = address } = await driver.escrowSigner(address)
        if (!/^(0[23])?[0-9a-f]{64}$/i.test(key)) throw new CofferError('CANNOT_SIGN_ESCROW', 'the wallet shared no public key')
        return { key: key.slice(-64).toLowerCase(), address: own, signPsbt: (psbt, inputs) => asked(signPsbt(psbt, inputs)) }
      }),
  }
  const { balance, send, current, requireNetwork } = driver
  if (!belongsTo(address, network)) return signing
  const check = async (offerSwitch: boolean): Promise<void> => {
    await requireNetwork?.(offerSwitch)
    if (current && (await current()) !== address) throw accountChanged()
  }
  return {
    ...signing,
    ...(balance && {
      balance: asset =>
        step('NO_ANSWER', async () => {
          requireChain(asset, chain)
          await check(false)
          const [{ total, available }, { chains }] = await Promise.all([balance(), read(c, '/v1/chains')])
          const satoshisPerKvB = BigInt(Math.max(1000, chains.find(on => on.caip2 === chain)?.feeRate ?? 0))
          return { total, spendable: after(available, (satoshisPerKvB * reservedBytes) / 1000n) }
        }),
    }),
    ...(send && {
      async send(asset, to, units) {
        const recipient = recipientOf(chain, asset, to, units, maxSatoshis)
        if (!belongsTo(recipient, network)) throw new CofferError('MALFORMED', `${recipient} is not an address of ${network.name}`)
        await step('NOT_SENT', () => check(true))
        return broadcast(/^[0-9a-f]{64}$/i, () => send(recipient, Number(units)))
      },
    }),
  }
}

const decode = (address: string) => bech32.decodeUnsafe(address) ?? bech32m.decodeUnsafe(address)

function belongsTo(address: string, { prefix }: providers.Network): boolean {
  const segwit = decode(address)
  return segwit ? segwit.prefix === prefix : (prefix === 'bc' ? /^[13]/ : /^[mn2]/).test(address)
}

/**
 * The wallet's address as the network writes it. Most wallets have no regtest addresses, so there the same key's SegWit address is used,
 * which has the same signatures. On other networks an address is never rewritten.
 */
function signerAddress(address: string, network: providers.Network): string {
  if (belongsTo(address, network)) return address
  const segwit = decode(address)
  if (segwit && network.prefix === 'bcrt') return (segwit.words[0] === 0 ? bech32 : bech32m).encode('bcrt', segwit.words)
  const advice = network.prefix === 'bcrt' ? 'select a SegWit address' : `switch it to ${network.name}`
  throw new CofferError('WRONG_NETWORK', `the wallet's address ${address} belongs to a different network: ${advice}`)
}
