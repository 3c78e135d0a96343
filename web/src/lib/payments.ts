import type { PaymentStore } from 'coffer-sdk'

const entry = 'coffer.payments'

/** The record while the browser's storage is blocked or full. It then lasts for this visit only. */
let unsaved: string | undefined

function saved(): string {
  try {
    return localStorage.getItem(entry) ?? ''
  } catch {
    return ''
  }
}

/** Keeps the SDK's record of payments across reloads and tabs, so that a repeated payment is made only once. */
export const payments: PaymentStore = {
  update(change) {
    const before = unsaved ?? saved()
    const after = change(before)
    if (after === before) return // Writing it back could undo another tab's change.
    try {
      if (after) localStorage.setItem(entry, after)
      else localStorage.removeItem(entry)
      unsaved = undefined
    } catch {
      unsaved = after
    }
  },
}
