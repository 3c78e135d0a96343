/** Validates what a node reports about an escrow loan besides its terms, so that no text of the node's choice reaches a page. */
import { isAddressOn } from '../address.js'
import { toUnits } from '../amount.js'
import type { components } from '../api.js'
import { CofferError, isCode } from '../codes.js'
import { collectionFee, minCoinSats } from './figures.js'
import type { Terms } from './terms.js'

/** A node's answer without its address, its terms, its unconfirmed sightings and its own sentences. */
export type Report = Omit<components['schemas']['EscrowDetail'], 'address' | 'terms' | 'detail' | 'warnings' | 'local'>

type Rule = (value: unknown) => boolean

const text =
  (pattern: RegExp): Rule =>
  value =>
    typeof value === 'string' && pattern.test(value)
const whole: Rule = value => Number.isSafeInteger(value) && Number(value) >= 0
const amount = text(/^\d{1,39}(\.\d+)?$/)
const time: Rule = value => text(/^[\dT:.Z+-]{20,40}$/)(value) && !Number.isNaN(Date.parse(String(value)))
const hash = text(/^[0-9a-f]{64}$/)
const caip10: Rule = value => {
  const parts = typeof value === 'string' && /^([a-z0-9]{3,8}:[\w-]{1,32}):(.+)$/.exec(value)
  return parts ? isAddressOn(parts[1]!, parts[2]!) : false
}
const listOf =
  (rule: Rule): Rule =>
  value =>
    Array.isArray(value) && value.every(rule)
/** An object whose fields follow their rules. Only the required ones must be present. */
const object =
  (rules: Record<string, Rule>, ...required: string[]): Rule =>
  value =>
    typeof value === 'object' &&
    value !== null &&
    Object.entries(rules).every(([name, rule]) => (name in value ? rule(Object(value)[name]) : !required.includes(name)))

const isReport = object(
  {
    phase: text(/^(WAITING|ACTIVE|SEIZED|COLLECTING|CLOSED|EXPIRED)$/),
    ending: text(/^(repaid|collected|lapsed|cancelled|exit|spent)$/),
    status: text(/^[a-z_]{1,20}$/),
    waits: isCode,
    ...{ signer: caip10, to: caip10, until: time, dueAt: time, height: whole, dueHeight: whole, outflow: whole },
    ...{ signedCollateral: amount, missing: amount, incoming: amount, balance: amount, releasable: amount },
    ...{ collateral: amount, feeReserve: amount, debt: amount, ceiling: amount, fixedRateBps: whole, totalDue: amount },
    repayment: object({ amount, fee: amount, incoming: amount, minimum: amount, validUntil: time, blocked: isCode }),
    acknowledged: listOf(hash),
    coins: listOf(object({ outpoint: text(/^[0-9a-f]{64}:\d{1,10}$/), sats: whole, permit: text(/^[0-9a-f]{128}$/) }, 'outpoint', 'sats')),
    collection: object({ txid: hash, deadline: time, signers: listOf(hash) }),
  },
  'phase',
  'coins',
  'signedCollateral',
  // Without this field, the amounts were not converted from satoshis.
  'feeReserve',
)

/** Throws unless the fields are well formed, and the amount to send is one that the loan can need. */
export function checkReport(report: Report, terms: Terms): void {
  if (!isReport(report) || (report.repayment && report.repayment.asset !== terms.asset))
    throw new CofferError('ESCROW_MISMATCH', 'a node returned an invalid escrow loan: do not use this node')
  if (report.missing === undefined) return
  const sats = toUnits(report.missing, 8)
  // A further coin counts only if it covers the fee of a liquidation, which can exceed a very small collateral.
  if (sats < minCoinSats || (sats > toUnits(report.signedCollateral, 8) && sats > collectionFee(terms, 2)))
    throw new CofferError('ESCROW_MISMATCH', 'a node asks for an amount of bitcoin that this loan cannot need: do not use this node')
}
