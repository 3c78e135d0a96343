/** Tells depositors what a coming protocol upgrade changes for them. */
import { bps, ticker, when } from './format.ts'
import type { Schemas } from './types.ts'
import { listing, which } from './words.ts'

/** A sentence about the maximum borrow rates that the upgrade lowers. It is empty if there are none. */
export function rateNotice({ decided, rateChanges = [] }: Pick<Schemas['Rules'], 'decided' | 'rateChanges'>): string {
  const changes = rateChanges.flatMap(({ pool, fromBps, toBps }) => {
    const asset = listing.assets.find(a => a.id === pool)
    return asset ? `of ${ticker(asset)}${which(asset)} from ${bps(fromBps)} to ${bps(toBps)}` : []
  })
  if (changes.length === 0) return ''
  const upgrade = decided ? `A protocol upgrade, due ${when(decided.from)},` : 'The next protocol upgrade'
  return `${upgrade} lowers the maximum borrow APR ${new Intl.ListFormat('en').format(changes)}.`
}
