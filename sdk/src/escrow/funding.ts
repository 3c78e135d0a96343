/** The only way to an escrow's address: verify its terms, prove that the wallet can sign, and save the recovery kit. */
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { toUnits } from '../amount.js'
import type { Coffer } from '../client.js'
import { CofferError } from '../codes.js'
import { confirmWatched } from '../keys/payable.js'
import { pinnedGeneration } from '../keys/rotation.js'
import type { Fields } from '../text.js'
import type { Contract } from './contract.js'
import { dueHeight } from './figures.js'
import { type Kit, kitOf } from './kit.js'
import { contractOfLoan, type EscrowLoan } from './loan.js'
import type { EscrowOffer } from './offer.js'
import { checkReport } from './report.js'
import { type Signer, signaturesBy } from './signer.js'
import { digests, probe, verifies } from './spend.js'
import { type Terms, termsHash, validTerms, xOnlyKey } from './terms.js'

/** How far the opening height may be from the borrower's. It allows for a day, and a node can shift the due height by no more. */
export const maxHeightGap = 144

/** What the borrower knows about an escrow without believing the terms that a node reports. */
export interface Expected {
  /** The request that the borrower signed, which is the `command` of the prepared request. */
  signed: Pick<Fields['Open escrow'], 'collateral' | 'amount' | 'pool' | 'refundTo' | 'key' | 'blocks'> & { account: string }
  /** The result of `escrowOffer` that the borrower saw and accepted. */
  accepted: Pick<EscrowOffer, 'quorum' | 'liquidationThresholdBps' | 'liquidationBonusBps' | 'rateLimitBps' | 'feeRate' | 'byPool'>
  /** Bitcoin's height when the request was signed, from a source other than the cluster's operators. */
  height: number
  /** The public keys of all guardians in any order, from the guardians themselves. */
  guardians: readonly string[]
  /** The `proof` of an earlier verification. A top-up needs it once the cluster has rotated its keys. */
  proof?: string | undefined
}

export interface VerifiedEscrow {
  /**
   * Returns the BTC that this or a later reading of the loan still needs, if any. It throws if the reading has other terms or
   * collateral, or no longer takes coins, so use it in place of `loan.missing` wherever you show the address.
   */
  amountToSend(loan: EscrowLoan): string | undefined
  /**
   * Has the wallet sign the release of a coin that does not exist, which authorizes nothing. Instead of a signer, it also accepts
   * the `proof` of an earlier call.
   */
  prove(signer: Signer | string): Promise<ProvenEscrow>
}

export interface ProvenEscrow {
  /** The wallet's signature in hex. It is no secret. */
  proof: string
  /** Passes the recovery kit to `save`, and returns the address if that resolves to true. The kit names `wallet` as the key's holder. */
  address(save: (kit: Kit) => boolean | Promise<boolean>, wallet?: string): Promise<string>
}

const takesCoins = ({ phase }: { phase: string }): boolean => phase === 'WAITING' || phase === 'ACTIVE'

const isProof = (contract: Contract, proof = ''): boolean =>
  /^[0-9a-f]{128}$/.test(proof) && verifies(hexToBytes(proof), digests(probe(contract))[0]!, contract.terms.key)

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
  const rate = expected.accepted.byPool?.find(p => p.pool === terms.asset)?.fixedRateBps
  if (rate && loan.phase === 'WAITING' && !(loan.fixedRateBps && loan.fixedRateBps <= rate))
    refuse(`the loan does not have the fixed rate of ${rate} basis points that you agreed to`)
  const { collateral } = expected.signed
  function amountToSend(reading: EscrowLoan): string | undefined {
    if (bytesToHex(termsHash(validTerms(reading.terms))) !== bytesToHex(termsHash(terms)))
      refuse('the terms have changed since they were verified')
    checkReport(reading, terms)
    if (toUnits(reading.signedCollateral, 8) !== toUnits(collateral, 8))
      refuse(`the escrow's collateral is ${reading.signedCollateral} BTC, but you agreed to ${collateral}`)
    if (!takesCoins(reading))
      throw new CofferError('NOT_ALLOWED', 'the loan has ended or is being liquidated: do not send bitcoin to its escrow')
    return reading.missing
  }
  amountToSend(loan)
  // Only a node says that a loan is active, so a top-up under retired keys needs the proof from a time when they were current.
  const provenBefore = () => loan.phase === 'ACTIVE' && isProof(contract, expected.proof)
  if (terms.generation < pinnedGeneration(c.pin) && !provenBefore()) refuse('the escrow uses keys that the cluster has retired')
  await confirmWatched(c, terms.account, ({ escrow }) => escrow?.address === contract.address && takesCoins(escrow))
  return {
    amountToSend,
    async prove(by) {
      const signer = typeof by === 'string' ? { key: terms.key, signDigest: () => hexToBytes(by) } : by
      const [signature] = await signaturesBy(signer, probe(contract))
      return {
        proof: bytesToHex(signature!),
        async address(save, wallet) {
          if ((await save(kitOf(contract, wallet))) !== true)
            throw new CofferError('NOT_ALLOWED', 'save the recovery kit before you send bitcoin')
          return contract.address
        },
      }
    },
  }
}
