import type { Schemas } from './types.ts'

/**
 * The amount of a transfer that the user has entered, kept in a form's draft. It reads as empty once the account has a deposit that it
 * did not have then, so a user who pays while the page is closed is not asked to pay again.
 */
export function pendingAmount(form: { much: string; known: string }, deposits: () => Pick<Schemas['Activity'], 'inflow' | 'txid'>[]) {
  const ids = () => deposits().map(d => d.inflow ?? d.txid ?? '')
  return {
    get value() {
      const known = form.known.split(' ')
      return ids().every(id => known.includes(id)) ? form.much : ''
    },
    set value(text: string) {
      form.much = text
      form.known = ids().join(' ')
    },
  }
}
