import type { Signed } from 'coffer-sdk'
import type { components } from 'coffer-sdk/api.ts'

/** What a node answers, amounts as decimal text in whole coins. */
export type Schemas = components['schemas']
export type { Pool } from 'coffer-sdk'

export interface Wallet {
  name: string
  /** CAIP-10 */
  signer: string
  scheme: Signed['scheme']
  sign(text: string): Promise<Signed>
  /** Of the testnet: its coins come from the faucet. */
  test?: boolean
}
