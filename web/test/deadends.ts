/** What a page must never show a user for long, whatever they did before. */
import type { Page } from 'playwright-core'
import codes from '../../sdk/src/codes.json'

/** Runs in the browser, so it cannot use anything else in this file. */
function inspect(rawText: string): string[] {
  const found: string[] = []
  const visible = (root: ParentNode, selector: string) => [...root.querySelectorAll<HTMLElement>(selector)].filter(e => e.checkVisibility())
  const hasText = (e: Element | null) => Boolean(e?.textContent?.trim())

  if (!visible(document, 'h1').some(hasText)) found.push('the page has no heading')
  if (visible(document, 'nav a[href]').length === 0) found.push('the page has no navigation')
  // biome-ignore lint/performance/useDomNodeTextContent: Only the text that the user sees counts.
  const text = document.body.innerText
  if (visible(document, '[aria-busy=true]').length > 0 || /\bLoading\b/.test(text)) found.push('the page is still loading')
  const raw = new RegExp(`.{0,40}(${rawText}).{0,40}`).exec(text)
  if (raw) found.push(`the page shows "${raw[0]}"`)
  for (const field of visible(document, 'input, textarea') as HTMLInputElement[])
    if (/^(NaN|undefined|null)$/.test(field.value)) found.push(`a field contains "${field.value}"`)

  // The footer holds the testnet's controls, which are not part of the product's pages.
  for (const button of visible(document, 'button:is(:disabled, [aria-disabled=true]):not(footer *)')) {
    const described = (button.getAttribute('aria-describedby') ?? '').split(' ').some(id => hasText(document.getElementById(id)))
    const around = button.closest('form, section, dialog, main')
    const announced = around !== null && visible(around, '[role=status], [role=alert], [aria-live]:not(button *)').some(hasText)
    if (!described && !announced) found.push(`the disabled button "${button.textContent.trim()}" gives no reason`)
  }
  return found
}

const words = ['NaN', 'undefined', 'null', 'Infinity', 'Invalid Date', 'object Object', '[A-Z]{2,}(_[A-Z]{2,})+']
// The shortest codes could also be a group of characters in an address.
const rawText = `\\b(${[...words, ...Object.keys(codes).filter(code => code.length > 4)].join('|')})\\b`

/** The dead ends that remain after the page has had `patience` milliseconds to settle. It returns as soon as there are none. */
export async function deadEnds(page: Page, patience = 30_000): Promise<string[]> {
  const end = Date.now() + patience
  for (;;) {
    const found = await page.evaluate(inspect, rawText).catch((error: unknown) => [`the page cannot be read: ${error}`])
    if (found.length === 0 || Date.now() >= end) return found
    await page.waitForTimeout(50)
  }
}
