/** The drafts of the forms that add collateral and repay, which the buttons of a loan fill in. */
import { draft } from './draft.svelte.ts'
import { pendingAmount } from './pending-amount.ts'
import type { Schemas } from './types.ts'

export function transferForm(action: 'add' | 'repay', account: string, pool: string, activities: Schemas['Activity'][]) {
  const form = draft(`${action} ${account} ${pool}`, { inPart: false as boolean, much: '', suggested: '', known: '' })
  const deposits = activities.filter(a => a.kind === (action === 'add' ? 'supply' : 'repay') && a.pool === pool)
  return { form, deposits, much: pendingAmount(form, () => deposits) }
}
