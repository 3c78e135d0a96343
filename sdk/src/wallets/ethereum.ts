import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { payee } from '../address.js'
import { asked, type Found, walletOf } from './wallet.js'

interface Announced {
  info: { uuid: string; name: string; icon: string }
  provider: { request(call: { method: string; params?: unknown[] }): Promise<unknown> }
}

/** Wallets that announce themselves (EIP-6963). Why not `window.ethereum`: where there are two, it is the one that loaded last. */
export async function ethereum(chain: string): Promise<Found[]> {
  const found = new Map<string, Announced>()
  const hear = (e: Event): void => {
    const { detail } = e as CustomEvent<Announced>
    found.set(detail.info.uuid, detail)
  }
  window.addEventListener('eip6963:announceProvider', hear)
  window.dispatchEvent(new Event('eip6963:requestProvider'))
  await new Promise(done => setTimeout(done, 100))
  window.removeEventListener('eip6963:announceProvider', hear)
  return [...found.values()].map(({ info, provider }) => ({
    name: info.name,
    icon: info.icon,
    chain,
    async connect() {
      const [address = ''] = (await asked(provider.request({ method: 'eth_requestAccounts' }))) as string[]
      return walletOf(payee(address, chain), 'eip191', async text => ({
        signature: (await provider.request({ method: 'personal_sign', params: [`0x${bytesToHex(utf8ToBytes(text))}`, address] })) as string,
      }))
    },
  }))
}
