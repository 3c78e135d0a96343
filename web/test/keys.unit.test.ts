import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Pin } from 'coffer-sdk'
import { storeKeys, withNewestKeys } from '../src/lib/rotated.ts'

const keys = (masterPub: string): Pin['keys'] => [{ key: 'ecdsa', scheme: 'ecdsa', masterPub }]
const founded = { genesis: 'ab', cluster: 'cd', keys: keys('first') } as Pin
const rotated = (generation: number): Pin => ({ ...founded, rotated: { generation, keys: keys(`generation ${generation}`) } })

function useStorage(storage: Pick<Storage, 'getItem' | 'setItem'>): void {
  Object.defineProperty(globalThis, 'localStorage', { value: storage, configurable: true })
}

test('rotated keys outlast the visit, and a stale tab cannot roll them back', () => {
  const stored = new Map<string, string>()
  useStorage({ getItem: name => stored.get(name) ?? null, setItem: (name, value) => void stored.set(name, value) })
  assert.deepEqual(withNewestKeys(founded), founded)
  storeKeys(rotated(3))
  storeKeys(rotated(2))
  assert.deepEqual(withNewestKeys(founded), rotated(3))
  assert.deepEqual(withNewestKeys(rotated(4)), rotated(4))
  const otherCluster = { ...founded, genesis: 'ef' }
  assert.deepEqual(withNewestKeys(otherCluster), otherCluster)
})

test('a browser that blocks storage keeps the keys of this visit', () => {
  const blocked = () => {
    throw new Error('blocked')
  }
  useStorage({ getItem: blocked, setItem: blocked })
  storeKeys(rotated(2))
  assert.deepEqual(withNewestKeys(rotated(2)), rotated(2))
})
