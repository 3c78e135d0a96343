/** Reads JSON from the browser's storage. Missing and damaged entries are undefined. */
export function stored<T>(key: string): T | undefined {
  try {
    return JSON.parse(localStorage.getItem(key) ?? '') as T
  } catch {
    return undefined
  }
}

/** Writes JSON to the browser's storage, or removes the entry. It throws if the storage is full or disabled. */
export function store(key: string, value: unknown) {
  if (value === undefined) localStorage.removeItem(key)
  else localStorage.setItem(key, JSON.stringify(value))
}

/** The names of all entries. There are none if the storage is disabled. */
export function storedKeys(): string[] {
  try {
    return Object.keys(localStorage)
  } catch {
    return []
  }
}
