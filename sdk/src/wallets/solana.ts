import { utf8ToBytes } from '@noble/hashes/utils.js'
import { base58 } from '@scure/base'
import { CofferError } from '../index.js'
import { asked, type Found, walletOf } from './wallet.js'

interface Account {
  address: string
  publicKey: Uint8Array
}
interface Standard {
  name: string
  icon?: string
  chains: readonly string[]
  features: {
    'standard:connect'?: { connect(): Promise<{ accounts: Account[] }> }
    'solana:signMessage'?: {
      signMessage(asked: { account: Account; message: Uint8Array }): Promise<{ signedMessage: Uint8Array; signature: Uint8Array }[]>
    }
    'solana:signOffchainMessage'?: {
      signOffchainMessage(asked: {
        messageVersion: 1
        account: Account
        message: string
        requiredSigners: Uint8Array[]
      }): Promise<{ signature: Uint8Array }[]>
    }
  }
}

/** Wallets of the Wallet Standard that sign texts. */
export async function solana(chain: string): Promise<Found[]> {
  const found = new Set<Standard>()
  const register = (...wallets: Standard[]): (() => void) => {
    for (const wallet of wallets) found.add(wallet)
    return () => undefined
  }
  const hear = (e: Event): void => (e as CustomEvent<(api: object) => void>).detail({ register })
  window.addEventListener('wallet-standard:register-wallet', hear)
  window.dispatchEvent(new CustomEvent('wallet-standard:app-ready', { detail: { register } }))
  await new Promise(done => setTimeout(done, 100))
  window.removeEventListener('wallet-standard:register-wallet', hear)
  return [...found]
    .filter(
      w => w.chains.some(on => on.startsWith('solana:')) && (w.features['solana:signMessage'] || w.features['solana:signOffchainMessage']),
    )
    .map(wallet => ({
      name: wallet.name,
      ...(wallet.icon && { icon: wallet.icon }),
      chain,
      async connect() {
        const account = (await asked(wallet.features['standard:connect']!.connect())).accounts[0]
        if (!account) throw new CofferError('NOT_SIGNED', 'the wallet returned no address')
        return walletOf(`${chain}:${account.address}`, 'solana', text => sign(wallet, account, text))
      },
    }))
}

async function sign(
  wallet: Standard,
  account: Account,
  text: string,
): Promise<{ scheme: 'solana' | 'solana-offchain-v1'; signature: string }> {
  const plain = wallet.features['solana:signMessage']
  const enveloped = wallet.features['solana:signOffchainMessage']
  try {
    if (!plain) throw new Error('the wallet cannot sign messages')
    const message = utf8ToBytes(text)
    const [out] = await plain.signMessage({ account, message })
    if (!out) throw new Error('the wallet returned no signature')
    if (new TextDecoder().decode(out.signedMessage) !== text)
      throw new CofferError('NOT_SIGNED', 'the wallet signed a different message than the one requested')
    return { scheme: 'solana', signature: base58.encode(out.signature) }
  } catch (e) {
    // Hardware refuses plain texts. Whoever refused himself sees one more question, and may refuse that.
    if (!enveloped || e instanceof CofferError) throw e
    const [out] = await enveloped.signOffchainMessage({ messageVersion: 1, account, message: text, requiredSigners: [account.publicKey] })
    if (!out) throw e
    return { scheme: 'solana-offchain-v1', signature: base58.encode(out.signature) }
  }
}
