/** Describes the coins that custodians hold. The sentences are the app's own, because they stand beside deposit addresses. */
import { when } from './format.ts'
import type { Schemas } from './types.ts'

type Placement = Schemas['Placement']

export function stateOfCoin({ phase, deadline, returnsHalted }: Placement): string {
  if (phase === 'SENDING') return 'Being sent'
  if (phase === 'KEPT') return 'Kept'
  if (phase === 'DEFAULTED') return 'In default'
  return deadline && !returnsHalted ? `Recalled, due ${when(deadline)}` : 'Recalled'
}

export function nextForCustodian({ phase, deadline, returnsHalted }: Placement): string {
  if (returnsHalted) return 'This debt is a custodian’s coin. Send nothing while Bitcoin payouts are halted. No deadline runs meanwhile.'
  if (phase === 'DEFAULTED') return 'This custodian’s coin was not returned in time, so the account can be liquidated. Only repaying helps.'
  if (phase === 'DUE' && deadline) return `This custodian’s coin is recalled. The repayment must be confirmed by ${when(deadline)}.`
  return 'This debt is a custodian’s coin. It earns a fee once it has arrived, for as long as it stays unspent. Repaying returns it.'
}
