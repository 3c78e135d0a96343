import type { PaymentStore, Pin } from 'coffer-sdk'
import { store, stored } from './storage.ts'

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

/**
 * Returns the pin with the highest protocol version that this browser has seen, and stores that. It is kept apart from the pin,
 * which may come from the page's server.
 */
export function withProtocol(pin: Pin): Pin {
  const name = `coffer.protocol.${pin.genesis}`
  const protocol = Math.max(pin.protocol ?? 0, Number(stored(name)) || 0)
  try {
    if (protocol) store(name, protocol)
  } catch {
    // The browser blocks storage, so the version lasts for this visit only.
  }
  return protocol ? { ...pin, protocol } : pin
}
