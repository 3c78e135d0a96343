import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { payee } from '../address.js'
import { type Asset, type Coffer, CofferError } from '../index.js'
import { isEvm } from '../networks.js'
import { accountChanged, after, type Discovery, foundOf, poll, recipientOf, requireChain } from './connector.js'
import { broadcast, step, switchNetwork } from './errors.js'
import { type Found, type Wallet, walletOf } from './wallet.js'

/** EIP-1193. */
export interface Provider {
  request(call: { method: string; params?: unknown[] }): Promise<unknown>
  on?(event: 'accountsChanged', listener: (accounts: unknown) => void): unknown
  removeListener?(event: 'accountsChanged', listener: (accounts: unknown) => void): unknown
}

/** Wallets that announce themselves (EIP-6963), and `window.ethereum` unless it is one of them. */
export const ethereum: Discovery = (c, chain, report) => {
  const announced = new Map<Provider, Found>()
  let injected: { provider: Provider; found: Found } | undefined
  const look = (): void => {
    const provider = (window as { ethereum?: Provider }).ethereum
    if (typeof provider?.request !== 'function' || announced.has(provider)) injected = undefined
    else if (injected?.provider !== provider) injected = { provider, found: connector(c, 'Browser wallet', undefined, chain, provider) }
    report([...announced.values(), ...(injected ? [injected.found] : [])])
  }
  const hear = (e: Event): void => {
    const { info, provider } = (e as CustomEvent<{ info?: { name?: unknown; icon?: unknown }; provider?: Provider } | null>).detail ?? {}
    if (typeof info?.name !== 'string' || typeof provider?.request !== 'function' || announced.has(provider)) return
    announced.set(provider, connector(c, info.name, info.icon, chain, provider))
    look()
  }
  window.addEventListener('eip6963:announceProvider', hear)
  window.dispatchEvent(new Event('eip6963:requestProvider'))
  const stop = poll(look)
  return () => {
    stop()
    window.removeEventListener('eip6963:announceProvider', hear)
  }
}

function connector(c: Coffer, name: string, icon: unknown, chain: string, provider: Provider): Found {
  const first = async (accounts: unknown): Promise<Wallet | undefined> => {
    const [address] = (await accounts) as string[]
    return address ? wallet(c, provider, chain, address) : undefined
  }
  return foundOf({
    name,
    icon,
    chain,
    connect: () => first(provider.request({ method: 'eth_requestAccounts' })),
    resume: () => first(provider.request({ method: 'eth_accounts' })),
    subscribe(changed) {
      const hear = (accounts: unknown): void => changed(() => first(accounts))
      provider.on?.('accountsChanged', hear)
      return () => void provider.removeListener?.('accountsChanged', hear)
    },
    disconnect: () => provider.request({ method: 'wallet_revokePermissions', params: [{ eth_accounts: {} }] }),
  })
}

// The function selectors of ERC-20.
const balanceOf = '0x70a08231'
const transfer = '0xa9059cbb'

/** Enough to pay a new address, as each deposit address is at first. That takes about 207,000 gas since Glamsterdam. */
const transferGas = 300_000n
/** The priority fee, in wei, that wallets offer by default even when the network asks for less. */
const defaultTip = 2_000_000_000n

const quantity = (n: bigint): string => `0x${n.toString(16)}`
const word = (n: bigint | string): string => BigInt(n).toString(16).padStart(64, '0')

/** The signer stays on `chain`, whichever network the wallet is switched to, because another chain ID would mean another account. */
function wallet(c: Coffer, provider: Provider, chain: string, address: string): Wallet {
  const call = (method: string, ...params: unknown[]): Promise<unknown> => provider.request({ method, params })
  const number = async (method: string, ...params: unknown[]): Promise<bigint> => BigInt((await call(method, ...params)) as string)
  const networkOf = (asset: Asset) => {
    if (!isEvm(asset.caip2) || !c.signers.includes(asset.caip2)) requireChain(asset, chain)
    const chainId = BigInt(asset.caip2.slice('eip155:'.length))
    const network = chainId === 1n ? 'Ethereum Mainnet' : `the network with chain ID ${chainId}`
    return { chainId, network, onNetwork: async (): Promise<boolean> => (await number('eth_chainId')) === chainId }
  }
  return {
    ...walletOf(payee(address, chain), 'eip191', async text => ({
      signature: (await call('personal_sign', `0x${bytesToHex(utf8ToBytes(text))}`, address)) as string,
    })),
    balance: asset =>
      step('NO_ANSWER', async () => {
        const { network, onNetwork } = networkOf(asset)
        await switchNetwork(network, onNetwork)
        if (asset.token) {
          const total = await number('eth_call', { to: asset.token, data: balanceOf + word(address) }, 'latest')
          return { total, spendable: total }
        }
        const [total, price] = await Promise.all([number('eth_getBalance', address, 'latest'), number('eth_gasPrice')])
        // The balance must cover the wallet's fee limit, which allows for the base fee to double.
        return { total, spendable: after(total, transferGas * (2n * price + defaultTip)) }
      }),
    async send(asset, to, units) {
      const { chainId, network, onNetwork } = networkOf(asset)
      const recipient = recipientOf(asset.caip2, asset, to, units, 2n ** 256n - 1n)
      if (BigInt(recipient) === 0n || recipient.toLowerCase() === asset.token.toLowerCase())
        throw new CofferError('MALFORMED', `coins sent to ${recipient} would be lost`)
      await step('NOT_SENT', async () => {
        const accounts = (await call('eth_accounts')) as string[]
        if (!accounts.some(a => a.toLowerCase() === address.toLowerCase())) throw accountChanged()
        await switchNetwork(network, onNetwork, () => call('wallet_switchEthereumChain', { chainId: quantity(chainId) }))
      })
      const payment = asset.token
        ? { to: asset.token, value: '0x0', data: transfer + word(recipient) + word(units) }
        : { to: recipient, value: quantity(units) }
      // With the chain ID, the wallet refuses the transaction if its network has changed since the check.
      return broadcast(/^0x[0-9a-f]{64}$/i, () => call('eth_sendTransaction', { from: address, chainId: quantity(chainId), ...payment }))
    },
  }
}
