import { utf8ToBytes } from '@noble/hashes/utils.js'
import { base58 } from '@scure/base'
import type {
  SolanaSignAndSendTransactionFeature,
  SolanaSignMessageFeature,
  SolanaSignOffchainMessageFeature,
} from '@solana/wallet-standard-features'
import { getWallets } from '@wallet-standard/app'
import type { Wallet as Standard, WalletAccount } from '@wallet-standard/base'
import type { StandardConnectFeature, StandardDisconnectFeature, StandardEventsFeature } from '@wallet-standard/features'
import { type Answer, type Coffer, CofferError, read, type Signed, toUnits } from '../index.js'
import { inferScheme } from '../scheme.js'
import { accountChanged, after, type Discovery, foundOf, recipientOf, requireChain } from './connector.js'
import { broadcast, cancelled, step } from './errors.js'
import { type Found, type Wallet, walletOf } from './wallet.js'

type Features = Partial<
  StandardConnectFeature &
    StandardDisconnectFeature &
    StandardEventsFeature &
    SolanaSignMessageFeature &
    SolanaSignOffchainMessageFeature &
    SolanaSignAndSendTransactionFeature
>

const featuresOf = (standard: Standard): Features => standard.features as Features
const onSolana = ({ chains }: Standard | WalletAccount): boolean => chains.some(chain => chain.startsWith('solana:'))

/** The Wallet Standard's names of the networks, by their CAIP-2 IDs. */
const networks: Record<string, `solana:${string}`> = {
  'solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp': 'solana:mainnet',
  'solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1': 'solana:devnet',
  'solana:4uhcVJyU9pJkvQyS88uRDiswHXSCkY3z': 'solana:testnet',
}

/** Lamports that a transfer leaves: the least balance that an account may keep, and 0.001 SOL for the wallet's priority fee. */
const reserve = 890_880n + 1_000_000n

/** How long balances are reused. A node reads them for one caller no more often than this. */
const balanceMillis = 30_000

/** Wallets of the Wallet Standard that sign messages. */
export const solana: Discovery = (c, chain, report) => {
  const registry = getWallets()
  const known = new WeakMap<Standard, Found>()
  const usable = (standard: Standard): boolean => {
    const features = featuresOf(standard)
    const signs = features['solana:signMessage'] ?? features['solana:signOffchainMessage']
    return onSolana(standard) && features['standard:connect'] !== undefined && signs !== undefined
  }
  const look = (): void => {
    const wallets = registry.get().filter(usable)
    for (const standard of wallets) if (!known.has(standard)) known.set(standard, connector(c, chain, standard))
    report(wallets.flatMap(standard => known.get(standard) ?? []))
  }
  const stops = [registry.on('register', look), registry.on('unregister', look)]
  look()
  return () => {
    for (const stop of stops) stop()
  }
}

function connector(c: Coffer, chain: string, standard: Standard): Found {
  const first = (accounts: readonly WalletAccount[]): Wallet | undefined => {
    const account = accounts.find(onSolana) // A wallet for several chains also lists its other accounts.
    return account && wallet(c, chain, standard, account)
  }
  const connect = async (silent: boolean): Promise<Wallet | undefined> =>
    first((await featuresOf(standard)['standard:connect']!.connect({ silent })).accounts)
  return foundOf({
    name: standard.name,
    icon: standard.icon,
    chain,
    connect: () => connect(false),
    resume: () => connect(true),
    subscribe: changed =>
      featuresOf(standard)['standard:events']?.on('change', ({ accounts }) => accounts && changed(async () => first(accounts))) ??
      (() => undefined),
    disconnect: async () => featuresOf(standard)['standard:disconnect']?.disconnect(),
  })
}

function wallet(c: Coffer, chain: string, standard: Standard, connected: WalletAccount): Wallet {
  const { address } = connected
  // Wallets replace their account objects, and accept only the current one.
  const current = (): WalletAccount | undefined => standard.accounts.find(a => a.address === address && onSolana(a))
  const signing = walletOf(`${chain}:${address}`, 'solana', text => sign(featuresOf(standard), chain, current() ?? connected, text))
  if (!Object.values(c.assets).some(asset => asset.caip2 === chain)) return signing

  let cached: { at: number; answer: Answer<'/v1/solana/balances/{address}'> } | undefined
  const balance: Wallet['balance'] = async asset => {
    requireChain(asset, chain)
    if (!cached || Date.now() - cached.at >= balanceMillis)
      cached = { answer: await read(c, '/v1/solana/balances/{address}', { address }), at: Date.now() }
    const amount = cached.answer.balances.find(b => b.asset === asset.id)?.amount
    if (amount === undefined) throw new CofferError('NO_ANSWER', `the node did not report the wallet's ${asset.symbol}`)
    const total = toUnits(amount, asset.decimals)
    return { total, spendable: asset.token ? total : after(total, reserve) }
  }
  const network = networks[chain]
  const sender = featuresOf(standard)['solana:signAndSendTransaction']
  if (!network || !sender?.supportedTransactionVersions.includes('legacy')) return { ...signing, balance }

  const send: Wallet['send'] = async (asset, to, units) => {
    const recipient = recipientOf(chain, asset, to, units, 2n ** 64n - 1n)
    const transaction = await step('NOT_SENT', async () => {
      const { transferTransaction } = await import('./solana-transfer.js')
      const { blockhash } = await read(c, '/v1/solana/blockhash').catch(cause => {
        throw new CofferError('NOT_SENT', 'nothing was sent: no node provided a recent Solana blockhash', { cause })
      })
      return transferTransaction(asset, address, recipient, units, blockhash)
    })
    const account = current()
    if (!account) throw accountChanged()
    if (!account.chains.includes(network))
      throw new CofferError('WRONG_NETWORK', `the wallet is on a different network: switch it to Solana ${network.slice('solana:'.length)}`)
    cached = undefined
    return broadcast(/^\w{64,88}$/, async () => {
      const options = { preflightCommitment: 'confirmed' } as const // A node knows the blockhash at this level.
      const [sent] = await sender.signAndSendTransaction({ account, chain: network, transaction, options })
      return sent && base58.encode(Uint8Array.from(sent.signature))
    })
  }
  return { ...signing, balance, send }
}

/** The length of the header of a version 0 envelope with one signer, and the position of its application domain. */
const envelopeV0 = { headerBytes: 85, domainAt: 17 }

async function sign(features: Features, chain: string, account: WalletAccount, text: string): Promise<Signed> {
  const plain = features['solana:signMessage']
  const enveloped = features['solana:signOffchainMessage']
  try {
    if (!plain) throw new Error('the wallet cannot sign messages')
    const message = utf8ToBytes(text)
    const [out] = await plain.signMessage({ account, message })
    if (!out) throw new Error('the wallet returned no signature')
    // The Wallet Standard permits a prefix, which hardware wallets use for an envelope.
    const signed = Uint8Array.from(out.signedMessage)
    const prefixBytes = signed.length - message.length
    if (!message.every((byte, i) => byte === signed[prefixBytes + i]))
      throw new CofferError('NOT_SIGNED', 'the wallet signed a different message than the one requested')
    const signature = base58.encode(Uint8Array.from(out.signature))
    if (prefixBytes === 0) return { scheme: 'solana', signature }
    const { headerBytes, domainAt } = envelopeV0
    const domain = prefixBytes === headerBytes && { applicationDomain: base58.encode(signed.slice(domainAt, domainAt + 32)) }
    return inferScheme(`${chain}:${account.address}`, text, { signature, ...domain })
  } catch (e) {
    // Hardware wallets refuse plain messages, and accept them in an envelope.
    if (!enveloped || e instanceof CofferError || cancelled(e)) throw e
    const [out] = await enveloped.signOffchainMessage({ messageVersion: 1, account, message: text, requiredSigners: [account.publicKey] })
    if (!out) throw e
    return { scheme: 'solana-offchain-v1', signature: base58.encode(Uint8Array.from(out.signature)) }
  }
}
