/**
 * Finds the terms of unsigned loans in a document that mail programs, editors or retyping have changed. It can be tolerant,
 * because a loan's account ID commits to its exact terms, and the caller verifies that. The command line has the same rules
 * in internal/receipttext.
 */

const labels = [
  'Collateral',
  'Collateral pool',
  'Amount',
  'Pool',
  'To',
  'Max fee',
  'Refund to',
  'Auto-return',
  'Overpayment to',
  'Salt',
  'Account',
  'Cluster',
  'Expires',
] as const

/** The value of each line after the action, without spaces. */
export type FoundTerms = Record<(typeof labels)[number], string>

const action = /Action:Openloan/i

/** Returns the terms that a document has as text or in links. Two encodings allow for a link in an email's base64. */
export function findTerms(document: string, encodings = 2): FoundTerms[] {
  const text = plain(document)
  const found = text.split(action).slice(1).flatMap(readLines)
  for (const [run] of encodings > 0 ? text.matchAll(/[A-Za-z0-9+/]{400,}/g) : []) {
    // The words before a link have joined it, so its alignment is unknown.
    for (const start of [0, 1, 2, 3]) {
      const whole = `${run.slice(start)}AAA`.slice(0, Math.ceil((run.length - start) / 4) * 4)
      found.push(...findTerms(atob(whole), encodings - 1))
    }
  }
  return found
}

/** Reports whether a document has at least the beginning of a loan's text or link. */
export function mentionsReceipt(document: string): boolean {
  const text = plain(document)
  return text.includes('#/receipt/') || action.test(text) || findTerms(document).length > 0
}

/** Reads the lines after the action. Each value ends at the next label, and the last one is a time. */
function readLines(text: string): FoundTerms[] {
  const lower = text.toLowerCase()
  const values: string[] = []
  let start = 0
  for (const label of labels) {
    const key = `${label.replace(' ', '').toLowerCase()}:`
    const at = lower.indexOf(key, start)
    if (at < 0) return []
    values.push(text.slice(start, at))
    start = at + key.length
  }
  const expires = /^[-\d:T]+Z/i.exec(text.slice(start))?.[0]
  return expires ? [Object.fromEntries(labels.map((label, i) => [label, values[i + 1] ?? expires])) as FoundTerms] : []
}

/** Undoes the encodings of mail, URLs and HTML, and removes all spacing and quoting. */
function plain(document: string): string {
  return document
    .replace(/=\s/g, '')
    .replace(/(?:=|%(?:25)*)([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(Number.parseInt(code, 16)))
    .replace(/&#(x?[0-9a-f]{1,4});/gi, (_, code) => String.fromCharCode(Number(`0${code}`)))
    .replace(/<\/?[a-z][a-z0-9]*(\s[^<>]{0,300})?\/?>|&\w{1,8};/gi, '')
    .replace(/\p{Dash}/gu, '-')
    .replace(/[^!-~]|[<>|*`\\=]/g, '')
}
