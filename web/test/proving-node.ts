import type { TestContext } from 'node:test'
import type { Coffer } from 'coffer-sdk'
import { Traffic } from 'coffer-sdk/traffic.ts'
import { certify, genesisHash } from '../../sdk/test/certified.ts'

/** A connection to a mocked node that proves one account, which the verification of an escrow requires. */
export function provingNode(t: TestContext, account: string): Coffer {
  const node = 'http://127.0.0.1'
  const proof = certify(account, [])
  t.mock.method(globalThis, 'fetch', async () => Response.json({ proof }))
  const link = { vouched: new Map([[node, Promise.resolve()]]), traffic: new Traffic(), epoch: { number: 1, f: 0, proven: true } }
  return { nodes: [node], pin: { genesis: genesisHash }, link, assets: { 'usdt.eth': { decimals: 6 } } } as unknown as Coffer
}
