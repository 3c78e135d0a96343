import type { Asset } from './coins.js'
import type { Payments } from './payment-record.js'
import type { Grammar } from './text.js'
import type { Traffic } from './traffic.js'
import type { Turns } from './turns.js'

/** A cluster's identity, also stored by `coffer wallet`. Ship it with your program, or save it after first use. */
export interface Pin {
  /** The cluster's name in request messages. */
  cluster: string
  /** SHA-256 of the genesis, in hex. */
  genesis: string
  /** Master public keys. If the cluster had none yet, the list is empty and the next `connect` fetches them. */
  keys: { key: string; scheme: string; masterPub: string }[]
  /** CAIP-2 IDs, by the chain names that derivation paths use. */
  chains: Record<string, string>
  /** Whether accounts also had P2TR addresses when the pin was made. */
  taproot?: boolean
  /** The newest keys that the pin has accepted after a key rotation. They replace `keys` in the derivation of addresses. */
  rotated?: { generation: number; keys: Pin['keys'] }
  /** The escrow guardians that the user has pinned with `coffer web --guardian`. `connect` never takes them from a node. */
  guardians?: { name: string; key: string }[]
  /** @deprecated It is ignored. Pins that release 0.6.0 stored may have it. */
  protocol?: number
}

/** A connection to a cluster. It is the first argument of every function that calls a node. */
export interface Coffer {
  readonly nodes: readonly string[]
  readonly pin: Pin
  readonly grammar: Grammar
  /** By asset ID. */
  readonly assets: Readonly<Record<string, Asset>>
  /** CAIP-2 IDs of the chains whose wallets may sign requests. */
  readonly signers: readonly string[]
  /** What the SDK keeps between calls. */
  readonly link: Link
}

export interface Link {
  /** The chains of wallets according to the pin and the genesis, which no node can add to. */
  known?: string[]
  /** The check that each node belongs to the pinned cluster, completed or in progress. */
  vouched: Map<string, Promise<void>>
  /** The index of the node to try first, which is the last one that responded. */
  at: number
  /** The log index of the newest write, which later reads must include. */
  seen: number
  /** It is absent from a connection whose messages nobody signs. */
  payments: Payments | undefined
  turns: Turns
  traffic: Traffic
  /** IDs of the assets that votes listed, while their description comes from a single node. */
  unconfirmed: Set<string>
  /** The account to which a proof has linked each wallet. Another proof would add nothing, because a node can repeat an old one. */
  proven: Map<string, string>
  /** The highest verified epoch, and how many dishonest members it tolerates. It is the genesis's until a proof is verified. */
  epoch: { number: number; f: number; proven: boolean }
  onNewKeys?: ((pin: Pin) => void) | undefined
}
