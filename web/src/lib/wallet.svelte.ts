/** The connected wallets. Pages request a signature only through `sign`, which shows the whole message first. */
import type { Ask, Prepared, Signed } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { bare } from './format.ts'
import { stored } from './storage.ts'
import { testnet, testWallets } from './testnet.svelte.ts'
import type { Wallet } from './types.ts'

export const wallet = $state({
  current: undefined as Wallet | undefined,
  /** Wallets that were connected only to send, by their chain's CAIP-2 ID. */
  senders: {} as Record<string, Wallet | undefined>,
  /** All keys of the test wallet. */
  test: [] as Wallet[],
  /** Set while the wallet dialog is open: to connect a signer, to pass a wallet to a callback, or to send. */
  asking: false as boolean | ((found: Wallet) => void) | { chain: string },
  /** A message that is being signed on another device, and the callback for its signature. */
  elsewhere: undefined as
    | { text: string; scheme: Signed['scheme']; take(signed: Omit<Signed, 'scheme'>): void; stop(why: Error): void }
    | undefined,
})

/** The wallet that the user chose for a role, as it is stored. A stored null means that they disconnected the signer. */
export interface Choice {
  kind: 'browser' | 'test' | 'external'
  name: string
  chain: string
  signer: string
}
export const choiceKey = (role: string) => `coffer.wallet.${role}`

/** Connects the test wallet on a testnet. By default its Ethereum key signs, and the other keys only receive. */
export async function openTestWallet() {
  while (testnet.token && wallet.test.length === 0) {
    wallet.test = await testWallets().catch(() => [])
    if (wallet.test.length === 0) await new Promise(done => setTimeout(done, 1000))
  }
  const saved = stored<Choice | null>(choiceKey('signer'))
  if (saved !== undefined && saved?.kind !== 'test') return
  wallet.current ??=
    wallet.test.find(w => w.signer === saved?.signer) ?? wallet.test.find(w => w.signer.startsWith('eip155:')) ?? wallet.test[0]
}

/** Whether the wallet with this CAIP-10 or CAIP-2 ID has its address on a chain. An Ethereum wallet has the same address on every EVM network. */
export const isOn = (chain: string, id = '') => `${id}:`.startsWith(`${chain}:`) || (isEvm(chain) && isEvm(id))

/** The connected wallet that can send on the chain with this CAIP-2 ID. */
export const senderOn = (chain: string) => [...Object.values(wallet.senders), wallet.current].find(w => w?.send && isOn(chain, w.signer))

/** The test wallet's address on the chain with this CAIP-2 ID. */
export const ownAddress = (chain: string) => bare(wallet.test.find(w => isOn(chain, w.signer))?.signer ?? '')

/** The available wallet that can sign for this address. */
export const walletOf = (signer: string) =>
  wallet.test.find(w => w.signer === signer) ?? (wallet.current?.signer === signer ? wallet.current : undefined)

/** A request that is waiting to be signed. */
export interface Asked {
  ask: Ask
  /** A summary for the user, such as "0.5 BTC as collateral for 12,000 USDT". */
  says: string
  /** A wallet that is being linked, and so signs the same message. */
  also?: Wallet
  /** Where to go once it is accepted. */
  next(prepared: Prepared, outflow: number | undefined): string
}

export const signing = $state({ asked: undefined as Asked | undefined })

export function sign(asked: Asked) {
  signing.asked = asked
  location.hash = '#/sign'
}
