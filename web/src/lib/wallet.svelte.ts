/** Who signs. A page asks for a signature only by `sign`, which shows the whole text first. */
import type { Ask, Prepared, Signed } from 'coffer-sdk'
import { stored } from './storage.ts'
import { testnet, testWallets } from './testnet.svelte.ts'
import type { Wallet } from './types.ts'

export const wallet = $state({
  current: undefined as Wallet | undefined,
  /** Wallets that were connected only to send, by their chain's CAIP-2 ID. */
  senders: {} as Record<string, Wallet | undefined>,
  /** All keys of the test wallet. */
  test: [] as Wallet[],
  /** The dialog that finds one is open: to connect it, for whoever takes it, or to send on a chain. */
  asking: false as boolean | ((found: Wallet) => void) | { chain: string },
  /** A text that is being signed on another device, and what takes the signature that comes back. */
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
  scheme: Signed['scheme']
}
export const choiceKey = (role: string) => `coffer.wallet.${role}`

/** On a testnet a wallet is there from the start; Ethereum's key signs, and the others receive. */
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

const on = (chain: string) => (w: Wallet | undefined) => w?.signer.startsWith(`${chain}:`)

/** The connected wallet that can send on this chain, CAIP-2. */
export const senderOn = (chain: string) => [wallet.senders[chain], wallet.current].filter(on(chain)).find(w => w?.send)

/** An address of the test wallet on this chain, CAIP-2. */
export const ownAddress = (chain: string) => wallet.test.find(w => w.signer.startsWith(`${chain}:`))?.signer.slice(chain.length + 1) ?? ''

/** Whoever can sign for this address here. */
export const walletOf = (signer: string) =>
  wallet.test.find(w => w.signer === signer) ?? (wallet.current?.signer === signer ? wallet.current : undefined)

/** A request on its way to a signature. */
export interface Asked {
  ask: Ask
  /** What it comes to, for people: "0.5 BTC as collateral for 12 000 USDT". */
  says: string
  /** A wallet that signs the same text: one that is being linked. */
  also?: Wallet
  /** Where to go once it is accepted. */
  next(prepared: Prepared, outflow: number | undefined): string
}

export const signing = $state({ asked: undefined as Asked | undefined })

export function sign(asked: Asked) {
  signing.asked = asked
  location.hash = '#/sign'
}
