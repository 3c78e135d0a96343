/** What the user has entered into forms. It lasts as long as the tab, through navigation and reloads. */
type Fields = Record<string, string | boolean | undefined>

const kept = 'coffer.drafts'

function stored(): Record<string, Fields> {
  try {
    return { ...JSON.parse(sessionStorage.getItem(kept) ?? '{}') }
  } catch {
    return {}
  }
}

let drafts = $state.raw(stored())

function store(form: string, fields: Fields) {
  drafts = { ...drafts, [form]: fields }
  try {
    sessionStorage.setItem(kept, JSON.stringify(drafts))
  } catch {
    // Without storage, a draft lasts until the next reload.
  }
}

/** The reactive fields of the named form, for binding to inputs. A field that was never set has its default, which may be a getter. */
export function draft<T extends Fields>(form: string, defaults: T): { -readonly [K in keyof T]: T[K] } {
  return new Proxy(defaults, {
    get: (_, field: string) => drafts[form]?.[field] ?? defaults[field],
    set(_, field: string, value: Fields[string]) {
      store(form, { ...drafts[form], [field]: value })
      return true
    },
  })
}

/** Resets a form whose request was executed, so that it is not submitted twice by mistake. */
export const discard = (form: string) => store(form, {})

/** The form that each list has open, by the list's name. They all close when a payout is accepted, with `discard('panels')`. */
export const openPanels = draft<Record<string, string | undefined>>('panels', {})
