/** What this browser knows about an escrow loan. The SDK checks all of it again after a reload, except that the kit was saved. */
import { type Coffer, CofferError, toDecimal } from 'coffer-sdk'
import {
  dueHeight,
  type EscrowLoan,
  type Expected,
  type Kit,
  type ProvenEscrow,
  recoveryKit,
  type VerifiedEscrow,
  verifyEscrow,
} from 'coffer-sdk/escrow'
import { pinnedGeneration } from 'coffer-sdk/keys/rotation.ts'
import { store, stored } from '../lib/storage.ts'

export interface Progress extends Partial<Expected> {
  /** When the request was signed, by this device's clock. */
  signedAt?: number
  /** The signed recipient of the loan. */
  to?: string
  /** The wallet that made the proof. */
  wallet?: string
  /** The kit was saved after this proof. A proof is valid for one set of terms only, and so is a kit. */
  kitSaved?: boolean
  kit?: Kit
}

const keyOf = (id: string) => `coffer.escrow.${id}`

export const progressOf = (id: string): Progress => stored<Progress>(keyOf(id)) ?? {}

export function remember(id: string, progress: Progress) {
  try {
    store(keyOf(id), progress)
  } catch {
    // Without storage, the borrower repeats the steps as on another device.
  }
}

/** The steps that are done. */
export interface Steps {
  verified?: VerifiedEscrow
  proven?: ProvenEscrow
  address?: string
}

/**
 * Repeats the steps that the borrower has done before. It throws if the loan no longer passes the first, or if its terms have
 * changed since its address was shown.
 */
export async function resume(
  c: Coffer,
  loan: EscrowLoan,
  { signed, accepted, height, guardians, proof, kitSaved }: Progress,
): Promise<Steps> {
  if (!signed || !accepted || !height || !guardians) return {}
  const verified = await verifyEscrow(c, loan, { signed, accepted, height, guardians, proof })
  const proven = proof ? await verified.prove(proof).catch(() => undefined) : undefined
  if (kitSaved && !proven)
    throw new CofferError(
      'ESCROW_MISMATCH',
      'the terms of this loan have changed since you saved its recovery kit, so a node has lied: send nothing more, and keep that kit',
    )
  if (!proven) return { verified }
  return kitSaved ? { verified, proven, address: await proven.address(() => true) } : { verified, proven }
}

/** Whether the cluster has retired a loan's keys and this browser has no proof from before. It then cannot verify the address. */
export const lacksProof = (c: Coffer, loan: EscrowLoan): boolean =>
  loan.terms.generation < pinnedGeneration(c.pin) && !progressOf(loan.account).proof

/** The kit that was saved in this browser, or else one that a permit of the cluster confirms. */
export function kitFor(loan: EscrowLoan): Kit | undefined {
  try {
    return progressOf(loan.account).kit ?? recoveryKit(loan)
  } catch {
    return undefined
  }
}

/** The terms as the page shows them, for a borrower who reviews them because the request was signed on another device. */
export function reviewed(c: Coffer, { terms, signedCollateral: collateral }: EscrowLoan): Pick<Expected, 'signed' | 'accepted'> {
  const { account, key, refundTo, asset, quorum, rateLimitBps, feeRate } = terms
  const amount = toDecimal(terms.amount, c.assets[asset]?.decimals ?? 0)
  return {
    signed: { account, key, refundTo, collateral, amount, pool: asset, blocks: dueHeight(terms) - terms.openedHeight },
    accepted: { quorum, rateLimitBps, feeRate, liquidationThresholdBps: terms.thresholdBps, liquidationBonusBps: terms.bonusBps },
  }
}

/** Finds the public keys in pasted text, which may also hold the guardians' names. */
export const keysIn = (text: string): string[] => text.match(/\b(0x)?([0-9a-f]{2})?[0-9a-f]{64}\b/gi) ?? []

/** Reads a block height with any thousands separators. It is undefined for other input. */
export function heightIn(text: string): number | undefined {
  const digits = text.replace(/[\s,.'’_#]/g, '')
  return /^[1-9]\d{0,8}$/.test(digits) ? Number(digits) : undefined
}
