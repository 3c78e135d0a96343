/**
 * The latest transfer from a wallet to each account, by asset and purpose. It is stored before the wallet is asked, so that a double click, a reload and
 * another tab all find it and offer no second payment.
 */
import { type Coffer, CofferError, toUnits } from 'coffer-sdk'
import type { Baseline, Destination } from './arrival.ts'
import { store, stored } from './storage.ts'
import type { Schemas, Wallet } from './types.ts'
import { failure } from './words.ts'

export interface Transfer {
  /** When the wallet was asked. */
  began: number
  /** In whole coins. */
  amount: string
  wallet: string
  before: Baseline
  /** Absent until the wallet has confirmed the transfer. */
  txid?: string
  /** The wallet's error, if it leaves open whether the transfer was sent. */
  doubt?: string
  /** When a node first reported the deposit. */
  seen?: number
}

/** Counts the changes of the storage, which is not reactive itself. */
let revision = $state(0)
addEventListener('storage', () => revision++)

/** The key omits the address, because an account's address can change while a transfer is on its way. */
const keyOf = (to: Omit<Destination, 'address'>) => `coffer.transfer.${to.account}.${to.asset.id}.${to.purpose}`

/** The transfer that a view must still show. One that the node saw before the view opened is part of the view's figures already. */
export function openTransfer(to: Omit<Destination, 'address'>, viewOpened: number): Transfer | undefined {
  void revision
  const transfer = stored<Transfer>(keyOf(to))
  return transfer?.seen !== undefined && transfer.seen < viewOpened ? undefined : transfer
}

/** The collateral of a simple loan that a wallet was asked to send from this browser, until a node reports it. */
export function unseenCollateral(c: Coffer, { id, loan }: Schemas['Account']): Transfer | undefined {
  const asset = c.assets[loan?.collateralPool ?? '']
  return asset && openTransfer({ account: id, asset, purpose: 'supply' }, Number.POSITIVE_INFINITY)
}

export function record(to: Destination, transfer: Transfer | undefined) {
  store(keyOf(to), transfer)
  revision++
}

/** The errors that prove that no transaction left the wallet. */
const unsent = (error: unknown) =>
  error instanceof CofferError && ['NOT_SENT', 'WRONG_NETWORK', 'NOT_CONNECTED', 'MALFORMED'].includes(error.code)

/** Asks the wallet to send. It throws only if nothing was sent, and records every other outcome. */
export async function sendFrom(from: Wallet, to: Destination, amount: string, before: Baseline) {
  if (!from.send) throw new Error(`${from.name} cannot send from this page`)
  const units = toUnits(amount, to.asset.decimals)
  const transfer: Transfer = { began: Date.now(), amount, wallet: from.name, before }
  record(to, transfer)
  const outcome = await from.send(to.asset, to.address, units).then(
    txid => ({ txid }),
    (error: unknown) => ({ error }),
  )
  // The user may have dismissed this transfer while the wallet was open, and may have begun another.
  const latest = stored<Transfer>(keyOf(to))
  const own = latest?.began === transfer.began ? latest : undefined
  if ('error' in outcome && unsent(outcome.error)) {
    if (own) record(to, undefined)
    throw outcome.error
  }
  if (own || !latest) record(to, { ...(own ?? transfer), ...('txid' in outcome ? outcome : { doubt: failure(outcome.error) }) })
}
