/** The only way to an escrow's address: verify its terms, prove that the wallet can sign, and save the recovery kit. */
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { toUnits } from '../amount.js'
import { type Coffer, confirmWatched } from '../client.js'
import { CofferError } from '../codes.js'
import { pinnedGeneration } from '../keys/rotation.js'
import type { Fields } from '../text.js'
import { dueHeight } from './figures.js'
import { type Kit, kitOf } from './kit.js'
import { contractOfLoan, type EscrowLoan } from './loan.js'
import type { EscrowOffer } from './offer.js'
import { type Signer, signaturesBy } from './signer.js'
import { probe } from './spend.js'
import { type Terms, xOnlyKey } from './terms.js'

/** How far the opening height may be from the borrower's. It allows for a day, and a node can shift the due height by no more. */
export const maxHeightGap = 144

/** What the borrower knows about an escrow without believing the terms that a node reports. */
export interface Expected {
  /** The request that the borrower signed, which is the `command` of the prepared request. */
  signed: Pick<Fields['Open escrow'], 'amount' | 'pool' | 'refundTo' | 'key' | 'blocks'> & { account: string }
  /** The result of `escrowOffer` that the borrower saw and accepted. */
  accepted: Pick<EscrowOffer, 'quorum' | 'liquidationThresholdBps' | 'liquidationBonusBps' | 'rateLimitBps' | 'feeRate'>
  /** Bitcoin's height when the request was signed, from a source other than the cluster's operators. */
  height: number
  /** The public keys of all guardians in any order, from the guardians themselves. */
  guardians: readonly string[]
}

export interface VerifiedEscrow {
  /**
   * Has the wallet sign the release of a coin that does not exist, which authorizes nothing. Instead of a signer, it also accepts
   * the `proof` of an earlier call.
   */
  prove(signer: Signer | string): Promise<ProvenEscrow>
}

export interface ProvenEscrow {
  /** The wallet's signature in hex. It is no secret. */
  proof: string
  /** Passes the recovery kit to `save`, and returns the address if that resolves to true. */
  address(save: (kit: Kit) => boolean | Promise<boolean>): Promise<string>
}

const takesCoins = ({ phase }: { phase: string }): boolean => phase === 'WAITING' || phase === 'ACTIVE'

function refuse(why: string): never {
  throw new CofferError('ESCROW_MISMATCH', `${why}: do not send bitcoin to this escrow`)
}

function compare(c: Coffer, t: Terms, { signed, accepted, height, guardians }: Expected): void {
  // The signed message has the amount with these decimals.
  const decimals = c.assets[signed.pool]?.decimals ?? refuse(`the asset ${signed.pool} is unknown`)
  const units = String(toUnits(signed.amount, decimals))
  for (const [name, found, agreed] of [
    ['account', t.account, signed.account],
    ["borrower's key", t.key, signed.key],
    ['borrowed asset', t.asset, signed.pool],
    ['amount in base units', t.amount, units],
    ['number of decimals', t.decimals, decimals],
    ['refund address', t.refundTo, signed.refundTo],
    ['duration in blocks', dueHeight(t) - t.openedHeight, signed.blocks],
    ['quorum of guardians', t.quorum, accepted.quorum],
    ['liquidation threshold in basis points', t.thresholdBps, accepted.liquidationThresholdBps],
    ['liquidation bonus in basis points', t.bonusBps, accepted.liquidationBonusBps],
    ['rate limit in basis points', t.rateLimitBps, accepted.rateLimitBps],
    ['fee rate in sat/kvB', t.feeRate, accepted.feeRate],
  ] as const) {
    if (found !== agreed) refuse(`the escrow's ${name} is ${found}, but you agreed to ${agreed}`)
  }
  if (!(height > 0 && Math.abs(t.openedHeight - height) <= maxHeightGap))
    refuse(`the escrow's opening height is more than ${maxHeightGap} blocks from your height ${height}`)
  const confirmed = guardians.map(xOnlyKey)
  const unconfirmed = t.guardians.filter(key => !confirmed.includes(key)).length
  if (unconfirmed > 0) refuse(`your list lacks ${unconfirmed} of the escrow's ${t.guardians.length} guardians`)
  if (confirmed.some(key => !t.guardians.includes(key))) refuse('a key in your list does not belong to any guardian of the escrow')
}

/**
 * Compares every term of a loan with what the borrower expects, and throws if one differs. It also throws if a node denies that this
 * escrow is open, unless two nodes confirm it, because coins at an address that the cluster does not watch are locked until the exit.
 */
export async function verifyEscrow(c: Coffer, loan: EscrowLoan, expected: Expected): Promise<VerifiedEscrow> {
  const contract = contractOfLoan(loan)
  const { terms } = contract
  compare(c, terms, expected)
  if (!takesCoins(loan))
    throw new CofferError('NOT_ALLOWED', 'the loan has ended or is being liquidated: do not send bitcoin to its escrow')
  if (loan.phase === 'WAITING' && terms.generation < pinnedGeneration(c.pin)) refuse('the escrow uses keys that the cluster has retired')
  await confirmWatched(c, terms.account, ({ escrow }) => escrow?.address === contract.address && takesCoins(escrow))
  return {
    async prove(by) {
      const signer = typeof by === 'string' ? { key: terms.key, signDigest: () => hexToBytes(by) } : by
      const [signature] = await signaturesBy(signer, probe(contract))
      return {
        proof: bytesToHex(signature!),
        async address(save) {
          if ((await save(kitOf(contract))) !== true) throw new CofferError('NOT_ALLOWED', 'save the recovery kit before you send bitcoin')
          return contract.address
        },
      }
    },
  }
}
