import type { components } from 'coffer-sdk/api.ts'
import type { Wallet as Connector } from 'coffer-sdk/wallets'

/** The types of the nodes' responses. Amounts are decimal strings in whole coins. */
export type Schemas = components['schemas']
export type { Pool } from 'coffer-sdk'

export interface Wallet extends Connector {
  name: string
  /** A data: URL. */
  icon?: string | undefined
  /** It is outside the browser, and the user pastes its signatures in. */
  external?: boolean
  /** It is a testnet wallet, whose coins come from the faucet. */
  test?: boolean
}
