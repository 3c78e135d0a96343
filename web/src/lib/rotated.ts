/** Keeps a cluster's rotated keys in this browser. They are stored apart from the pin, which may come from the page's server instead. */
import type { Pin } from 'coffer-sdk'

const entry = (pin: Pin) => `coffer.keys.${pin.genesis}`

/** The pin with the stored keys, if those are newer than its own. */
export function withNewestKeys(pin: Pin): Pin {
  try {
    const rotated = JSON.parse(localStorage.getItem(entry(pin)) ?? '') as NonNullable<Pin['rotated']>
    return rotated.generation > (pin.rotated?.generation ?? 1) ? { ...pin, rotated } : pin
  } catch {
    return pin
  }
}

/** Stores a pin's rotated keys, unless another tab has stored newer ones. */
export function storeKeys(pin: Pin): void {
  try {
    localStorage.setItem(entry(pin), JSON.stringify(withNewestKeys(pin).rotated))
  } catch {
    // The browser blocks storage, so the keys last for this visit only.
  }
}
