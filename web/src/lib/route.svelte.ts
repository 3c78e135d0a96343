/** The page that the address names: `#/payout/17` is `{ page: "payout", id: "17" }`. */
export interface Route {
  page: string
  id: string
}

export function parseRoute(hash: string): Route {
  const [, page = '', id = ''] = hash.replace(/^#/, '').split('?')[0]?.split('/') ?? []
  return { page, id: page === 'receipt' || /^[\w.:@-]{0,128}$/.test(id) ? id : '' }
}

export const route = $state(parseRoute(location.hash))

addEventListener('hashchange', () => Object.assign(route, parseRoute(location.hash)))

/** Scrolls an element that has just opened into view. */
export const seen = (opened: HTMLElement) => opened.scrollIntoView({ block: 'nearest' })

/** Shows the top of a new page and moves the focus to its heading. */
export function announce() {
  const heading = document.querySelector<HTMLElement>('h1')
  heading?.setAttribute('tabindex', '-1')
  heading?.focus({ preventScroll: true })
  scrollTo(0, 0)
}
