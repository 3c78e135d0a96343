import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'

export type Answer = { result?: unknown; error?: { code: number; message: string } }

/** Calls one of the testnet's chain nodes, as a wallet does. */
export async function rpc(chain: 'ethereum' | 'solana', method: string, params: unknown[] = []): Promise<Answer> {
  const dir = process.env.COFFER_TESTNET
  assert.ok(dir, 'set COFFER_TESTNET to the directory of the testnet')
  const ports = JSON.parse(await readFile(join(dir, 'network.json'), 'utf8')) as Record<typeof chain, number>
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const answer = await fetch(`http://127.0.0.1:${ports[chain]}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })
  return (await answer.json()) as Answer
}
