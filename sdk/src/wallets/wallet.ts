import { type Asset, CofferError, type Signed } from '../index.js'
import { step } from './errors.js'

/** A signer of messages. `sign` rejects a message that names another signer. */
export interface Wallet {
  /** CAIP-10 */
  signer: string
  scheme: Signed['scheme']
  sign(text: string): Promise<Signed>
  /** What the wallet holds of an asset on its own chain, or for an Ethereum wallet on any listed EVM network. It is absent if the wallet cannot tell. */
  balance?(asset: Asset): Promise<Balance>
  /**
   * Sends exactly so many base units of such an asset, and returns the transaction's ID.
   * It first verifies that the wallet is on the asset's network. It is absent if the wallet cannot send.
   * After the error SEND_UNKNOWN the transfer may have been sent, so it must not be retried without the user.
   */
  send?(asset: Asset, to: string, units: bigint): Promise<string>
  /** Returns the key for an escrow loan. Only Bitcoin wallets have this. It fails with CANNOT_SIGN_ESCROW and the reason if the wallet is unsuitable. */
  escrowSigner?(): Promise<EscrowSigner>
  /** Reports the wallet's new account after a change, or undefined after a disconnection. Call the result to stop. */
  onChange?(listener: (next: Wallet | undefined) => void): () => void
  disconnect?(): Promise<void>
}

/** Holds the borrower's key of an escrow loan. The SDK verifies whatever it returns. */
export interface EscrowSigner {
  /** The untweaked x-only key, in lowercase hex. */
  key: string
  /** The wallet's own address for this key, if it is known. It helps the borrower to find the key again. */
  address?: string
  /**
   * Signs every input of a PSBT in base64, and returns the PSBT in base64, in hex or as the bytes of a file.
   */
  signPsbt(psbt: string, inputs: number): Promise<string | Uint8Array>
}

/** Amounts in base units. */
export interface Balance {
  total: bigint
  /** The most that one transfer can send, after the network fee. */
  spendable: bigint
}

/** A wallet installed in this browser. `connect` opens it and asks its user. */
export interface Found {
  name: string
  /** A data: URL that the wallet supplies. */
  icon?: string
  /** The CAIP-2 ID of the chain of its address. */
  chain: string
  /** What the user must know before connecting. Show it beside the wallet. */
  notice?: string
  connect(): Promise<Wallet>
  /** Connects without asking the user, if the wallet still trusts this page. A wallet is known by its name and chain. */
  resume?(): Promise<Wallet | undefined>
}

/** Builds a Wallet from a signing function. It checks the message's signer before it prompts the user. */
export function walletOf(
  signer: string,
  scheme: Signed['scheme'],
  sign: (text: string) => Promise<Omit<Signed, 'scheme'> & { scheme?: Signed['scheme'] }>,
): Wallet {
  return {
    signer,
    scheme,
    async sign(text) {
      const named = /\nSigner: (.*)\n/.exec(text)?.[1]
      const linked = text.includes(`\nNew wallet: ${signer}\n`) // A wallet that is being linked signs too.
      if (named !== signer && !linked)
        throw new CofferError('MALFORMED', `the message must be signed by ${named}, but the wallet's address is ${signer}`)
      return { scheme, ...(await asked(sign(text))) }
    },
  }
}

/** Awaits a wallet's result, and reports any failure as NOT_SIGNED. */
export function asked<T>(answer: Promise<T>): Promise<T> {
  return step('NOT_SIGNED', () => answer)
}
