import { CofferError } from './codes.js'
import { type Action, lines, linesOf, optional, propertiesOf } from './lines.js'

/** Whether two names differ only in case, separators, and one letter that is added, missing, wrong or swapped. */
function similar(...names: [string, string]): boolean {
  const [a = '', b = ''] = names.map(name => name.toLowerCase().replace(/[-_ ]/g, ''))
  const i = [...a, ''].findIndex((letter, at) => letter !== b[at])
  const swapped = a[i] === b[i + 1] && a[i + 1] === b[i] && a.slice(i + 2) === b.slice(i + 2)
  const edited = [a.slice(i), a.slice(i + 1)].some(rest => rest === b.slice(i) || rest === b.slice(i + 1))
  return a === b || (b.length > 3 && (swapped || edited))
}

/**
 * Rejects an unknown action, and an unknown property that takes the place of an absent field. Other properties are ignored, because
 * programs pass objects with data of their own.
 */
export function checkSpelling(asked: { action: Action }): void {
  const { action } = asked
  const values: Record<string, unknown> = asked
  if (!Object.hasOwn(lines, action))
    throw new CofferError('MALFORMED', `unknown action "${action}": the actions are ${Object.keys(lines).join(', ')}`)
  const own = linesOf(action, true)
  const known = propertiesOf(action)
  const unknown = Object.keys(values).filter(name => !known.includes(name) && !['undefined', 'object'].includes(typeof values[name]))
  for (const field of known.filter(name => values[name] === undefined)) {
    const wrong = unknown.find(name => similar(name, field))
    if (wrong) throw new CofferError('MALFORMED', `unknown field "${wrong}": use "${field}"`)
  }
  const missing = own.find(
    ([, field, kind]) => values[field] === undefined && ![...optional, 'maxFee'].includes(field) && !['yesno', 'factor'].includes(kind),
  )
  if (missing && unknown[0])
    throw new CofferError('MALFORMED', `${action} needs the field "${missing[1]}", and has no field "${unknown[0]}"`)
}
