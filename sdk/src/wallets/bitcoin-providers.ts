import { bytesToHex } from '@noble/hashes/utils.js'
import { base64 } from '@scure/base'
import { CofferError } from '../index.js'
import { switchNetwork } from './errors.js'
import type { EscrowSigner } from './wallet.js'

/** The calls of a Bitcoin wallet in one form. Addresses are written as the wallet writes them, and amounts are in satoshis. */
export interface Driver {
  connect(): Promise<string | undefined>
  /** The selected address, without asking the user. It is absent if the wallet always asks. */
  current?(): Promise<string | undefined>
  /** The scheme of the signatures of an address. */
  scheme(address: string): 'bip322' | 'bip137'
  sign(address: string, text: string): Promise<{ signature: string; scheme?: 'bip322' | 'bip137' }>
  /** The key is as the wallet writes it. This throws if the wallet cannot sign Taproot scripts. */
  escrowSigner(address: string): Promise<EscrowSigner>
  /** Fails unless the wallet is on the network. It is absent if the wallet's network cannot change, or is named in every call. */
  requireNetwork?(offerSwitch: boolean): Promise<void>
  balance?(): Promise<{ total: bigint; available: bigint }>
  send?(to: string, satoshis: number): Promise<string>
  subscribe?(changed: (read: () => Promise<string | undefined>) => void): () => void
  disconnect?(): Promise<unknown>
}

/** A network, with the name that each wallet has for it. */
export interface Network {
  name: string
  prefix: 'bc' | 'tb' | 'bcrt'
  unisat?: string
  xverse?: string
  leather?: string
  okx?: 'bitcoin' | 'bitcoinTestnet' | 'bitcoinSignet'
}

interface Emitter<T> {
  on?(event: 'accountsChanged', listener: (accounts: T[]) => void): unknown
  removeListener?(event: 'accountsChanged', listener: (accounts: T[]) => void): unknown
}

function subscription<T>(provider: Emitter<T>, pick: (accounts: T[]) => string | undefined): NonNullable<Driver['subscribe']> {
  return changed => {
    const hear = (accounts: T[]): void => changed(async () => pick(accounts))
    provider.on?.('accountsChanged', hear)
    return () => void provider.removeListener?.('accountsChanged', hear)
  }
}

const isSegwit = (address: string): boolean => /^(bc|tb|bcrt)1/.test(address)

const isTaproot = (address: string): boolean => /^(bc|tb|bcrt)1p/.test(address)

const indexes = (count: number): number[] => [...Array(count).keys()]

function unsuitable(why: string): never {
  throw new CofferError('CANNOT_SIGN_ESCROW', `${why}: use Xverse, UniSat, OKX Wallet or Bitcoin Core for an escrow loan`)
}

/** The calls that OKX copied from UniSat. */
interface UniSatLike extends Emitter<string> {
  getAccounts?(): Promise<string[]>
  signMessage(text: string, type: 'bip322-simple' | 'ecdsa'): Promise<string>
  signPsbt(hex: string, options: { autoFinalized: false; toSignInputs: object[] }): Promise<string>
  getBalance(): Promise<{ confirmed: number; total: number }>
  sendBitcoin(to: string, satoshis: number): Promise<string>
  disconnect?(): Promise<unknown>
}

function uniSatLike(provider: UniSatLike, sends: boolean, publicKey: () => Promise<string>): Omit<Driver, 'connect'> {
  return {
    ...(provider.getAccounts && { current: async () => (await provider.getAccounts?.())?.[0] }),
    // These wallets refuse BIP-322 for addresses that begin with 1 or 3.
    scheme: address => (isSegwit(address) ? 'bip322' : 'bip137'),
    sign: async (address, text) => ({ signature: await provider.signMessage(text, isSegwit(address) ? 'bip322-simple' : 'ecdsa') }),
    escrowSigner: async address => ({
      key: await publicKey(),
      signPsbt: (psbt, inputs) =>
        provider.signPsbt(bytesToHex(base64.decode(psbt)), {
          autoFinalized: false,
          // By default these wallets tweak the key. OKX and older releases of UniSat know only the second option.
          toSignInputs: indexes(inputs).map(index => ({ index, address, useTweakedSigner: false, disableTweakSigner: true })),
        }),
    }),
    subscribe: subscription(provider, accounts => accounts[0]),
    disconnect: async () => provider.disconnect?.(),
    ...(sends && {
      async balance() {
        const { total, confirmed } = await provider.getBalance()
        return { total: BigInt(total), available: BigInt(Math.min(total, confirmed)) }
      },
      send: (to, satoshis) => provider.sendBitcoin(to, satoshis),
    }),
  }
}

export interface UniSat extends UniSatLike {
  requestAccounts(): Promise<string[]>
  getPublicKey(): Promise<string>
  getChain?(): Promise<{ enum: string }>
  switchChain(chain: string): Promise<unknown>
  getBalanceV2?(): Promise<{ available: number; total: number }>
}

export function uniSat(provider: UniSat, { name, unisat: chain }: Network): Driver {
  const connect = async (): Promise<string | undefined> => (await provider.requestAccounts())[0]
  const publicKey = (): Promise<string> => provider.getPublicKey()
  // Fractal Bitcoin has the same addresses as Bitcoin, and only getChain tells the two apart.
  if (!chain || !provider.getChain) return { ...uniSatLike(provider, false, publicKey), connect }
  const isOn = async (): Promise<boolean> => (await provider.getChain?.())?.enum === chain
  const requireNetwork = (offerSwitch: boolean): Promise<void> =>
    switchNetwork(name, isOn, offerSwitch ? () => provider.switchChain(chain) : undefined)
  return {
    ...uniSatLike(provider, true, publicKey),
    requireNetwork,
    async connect() {
      await connect()
      // A wallet that cannot name its network can still sign, and sending checks the network again.
      await requireNetwork(true).catch(e => e instanceof CofferError && Promise.reject(e))
      return connect() // The address depends on the network.
    },
    ...(provider.getBalanceV2 && {
      async balance() {
        const { total, available } = await provider.getBalanceV2!() // It excludes coins that carry inscriptions.
        return { total: BigInt(total), available: BigInt(available) }
      },
    }),
  }
}

export interface Okx extends UniSatLike {
  connect(): Promise<{ address: string; publicKey: string }>
}

/** OKX has one provider for each network, and only the one for the main network sends. */
export const okx = (provider: Okx, { prefix }: Network): Driver => ({
  ...uniSatLike(provider, prefix === 'bc', async () => (await provider.connect()).publicKey),
  connect: async () => (await provider.connect()).address,
})

/** JSON-RPC as Xverse and Leather use it. Xverse returns an error, and Leather throws it. */
export interface Rpc {
  request(method: string, params: unknown): Promise<{ result?: unknown; error?: unknown }>
}

async function call<T>(provider: Rpc, method: string, params: unknown = null): Promise<T> {
  const { result, error } = await provider.request(method, params)
  if (error) throw error
  return result as T
}

interface Addresses {
  addresses: { address: string }[]
}

/** The signer determines the Coffer account, so this order must not change. */
function preferred({ addresses }: Addresses): string | undefined {
  const all = addresses.map(a => a.address)
  return all.find(a => /^(bc|tb|bcrt)1q/.test(a)) ?? all.find(a => /^(bc|tb|bcrt)1p/.test(a)) ?? all.find(a => /^[123mn]/.test(a))
}

interface XverseAccount {
  addresses: { address: string; publicKey: string; addressType: string }[]
  walletType?: string
}

export interface Xverse extends Rpc {
  addListener?(listener: { eventName: 'accountChange' | 'networkChange' | 'disconnect'; cb(): void }): () => void
}

export function xverse(provider: Xverse, { name, xverse: network }: Network): Driver {
  // Xverse reports a refusal by the user as -32000, which other wallets use for any failure.
  const ask = <T>(method: string, params?: unknown): Promise<T> =>
    call<T>(provider, method, params).catch(e => Promise.reject(e?.code === -32000 ? { ...e, code: 4001 } : e))
  const current = async (): Promise<string | undefined> => preferred(await ask('wallet_getAccount'))
  const isOn = async (): Promise<boolean> => (await ask<{ bitcoin: { name: string } }>('wallet_getNetwork')).bitcoin.name === network
  const change = (): Promise<unknown> => ask('wallet_changeNetwork', { name: network })
  return {
    async connect() {
      const addresses = ['payment', 'ordinals']
      if (network !== 'Testnet4' && network !== 'Regtest')
        return preferred(await ask('wallet_connect', { addresses, ...(network && { network }) }))
      // Xverse accepts these two networks only in wallet_changeNetwork.
      await ask('wallet_connect', { addresses })
      await switchNetwork(name, isOn, change)
      return current()
    },
    current,
    // For BIP-322, a Ledger behind Xverse displays a dummy transaction instead of the message. Taproot has no other scheme.
    scheme: address => (isTaproot(address) ? 'bip322' : 'bip137'),
    async sign(address, message) {
      const { signature, protocol } = await ask<{ signature: string; protocol?: string }>('signMessage', {
        address,
        message,
        protocol: isTaproot(address) ? 'BIP322' : 'ECDSA',
      })
      return { signature, ...(protocol && { scheme: protocol === 'ECDSA' ? 'bip137' : 'bip322' }) }
    },
    async escrowSigner() {
      const { addresses, walletType = 'software' } = await ask<XverseAccount>('wallet_getAccount')
      if (walletType !== 'software') unsuitable('a hardware account in Xverse cannot sign the scripts of an escrow')
      const { address, publicKey } = addresses.find(a => a.addressType === 'p2tr') ?? unsuitable('Xverse shared no Taproot address')
      return {
        key: publicKey,
        address,
        signPsbt: async (psbt, inputs) =>
          (await ask<{ psbt: string }>('signPsbt', { psbt, signInputs: { [address]: indexes(inputs) }, broadcast: false })).psbt,
      }
    },
    requireNetwork: offerSwitch => switchNetwork(name, isOn, offerSwitch ? change : undefined),
    async balance() {
      const { total, confirmed } = await ask<{ total: string; confirmed: string }>('getBalance')
      return { total: BigInt(total), available: BigInt(Math.min(Number(total), Number(confirmed))) }
    },
    send: async (address, amount) => (await ask<{ txid: string }>('sendTransfer', { recipients: [{ address, amount }] })).txid,
    subscribe(changed) {
      const events = ['accountChange', 'networkChange', 'disconnect'] as const
      const stops = events.map(eventName => provider.addListener?.({ eventName, cb: () => changed(current) }))
      return () => {
        for (const stop of stops) stop?.()
      }
    },
    disconnect: () => ask('wallet_disconnect'),
  }
}

/** Leather takes the network with each call. It reports neither balances nor changes of account. */
export const leather = (provider: Rpc, { leather: network }: Network): Driver => ({
  connect: async () => preferred(await call(provider, 'getAddresses', { network })),
  scheme: () => 'bip322',
  async sign(address, message) {
    const paymentType = isTaproot(address) ? 'p2tr' : 'p2wpkh'
    const signed = await call<{ signature: string; address: string }>(provider, 'signMessage', { message, paymentType, network })
    if (signed.address !== address)
      throw new CofferError('NOT_SIGNED', `Leather signed with ${signed.address}: select the account with the address ${address}`)
    return { signature: signed.signature }
  },
  escrowSigner: async () => unsuitable('Leather has had faults in signing Taproot scripts, which could lock your coins'),
  ...(network && {
    send: async (address, satoshis) =>
      (await call<{ txid: string }>(provider, 'sendTransfer', { recipients: [{ address, amount: String(satoshis) }], network })).txid,
  }),
})
