import { bech32, bech32m } from '@scure/base'
import { CofferError } from '../index.js'
import { asked, type Found, walletOf } from './wallet.js'

interface UniSat {
  requestAccounts(): Promise<string[]>
  signMessage(text: string, type: 'bip322-simple'): Promise<string>
}
interface Xverse {
  request(method: string, params: unknown): Promise<{ result?: unknown; error?: { message?: string } }>
}

/** UniSat and Xverse. Both sign by BIP-322 only when told so. */
export async function bitcoin(chain: string): Promise<Found[]> {
  const { unisat, XverseProviders } = window as { unisat?: UniSat; XverseProviders?: { BitcoinProvider?: Xverse } }
  const found: Found[] = []
  if (unisat) {
    const connect: Found['connect'] = async () => {
      const [address = ''] = await asked(unisat.requestAccounts())
      return walletOf(here(address, chain), 'bip322', async text => ({ signature: await unisat.signMessage(text, 'bip322-simple') }))
    }
    found.push({ name: 'UniSat', chain, connect })
  }
  const xverse = XverseProviders?.BitcoinProvider
  if (xverse) {
    const ask = async <T>(method: string, params: unknown): Promise<T> => {
      const { result, error } = await xverse.request(method, params)
      if (result === undefined) throw new Error(error?.message ?? `the wallet rejected the ${method} call`)
      return result as T
    }
    const connect: Found['connect'] = async () => {
      const { addresses } = await asked(ask<{ addresses: { address: string }[] }>('wallet_connect', { addresses: ['payment', 'ordinals'] }))
      const all = addresses.map(a => a.address)
      const address = all.find(a => /^(bc|tb|bcrt)1q/.test(a)) ?? all.find(a => /^(bc|tb|bcrt)1p/.test(a)) ?? all[0] ?? ''
      return walletOf(here(address, chain), 'bip322', message => ask('signMessage', { address, message, protocol: 'BIP322' }).then(signed))
    }
    found.push({ name: 'Xverse', chain, connect })
  }
  return found
}

const signed = (result: unknown): { signature: string } => ({ signature: (result as { signature: string }).signature })

const networks: Record<string, string> = { '000000000019d6689c085ae165831e93': 'bc', '0f9188f13cb7b2c71f2a335e3a4fc328': 'bcrt' }

/**
 * The wallet's address as this chain writes it. No wallet has addresses of a local test network: there the same key's is taken, which
 * signatures do not tell apart. On other networks an address is never rewritten.
 */
export function here(address: string, chain: string): string {
  const hrp = networks[chain.replace('bip122:', '')] ?? 'tb'
  const words = bech32.decodeUnsafe(address) ?? bech32m.decodeUnsafe(address)
  if (words && hrp === 'bcrt') return `${chain}:${(words.words[0] === 0 ? bech32 : bech32m).encode(hrp, words.words)}`
  const fits = words ? words.prefix === hrp : hrp !== 'bcrt' && (hrp === 'bc' ? /^[13]/ : /^[mn2]/).test(address)
  if (!fits)
    throw new CofferError(
      'MALFORMED',
      `${address} belongs to a different Bitcoin network: switch the wallet's network, or use a SegWit address`,
    )
  return `${chain}:${address}`
}
