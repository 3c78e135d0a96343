import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'

export type Answer = { result?: unknown; error?: { code: number; message: string } }

type Ports = { ethereum: number; solana: number; rollups?: { name: string; proxy: number }[] }

/** Calls one of the testnet's chain nodes, as a wallet does. */
export async function rpc(chain: 'ethereum' | 'solana' | 'base', method: string, params: unknown[] = []): Promise<Answer> {
  const dir = process.env.COFFER_TESTNET
  assert.ok(dir, 'set COFFER_TESTNET to the directory of the testnet')
  const ports = JSON.parse(await readFile(join(dir, 'network.json'), 'utf8')) as Ports
  const port = chain === 'base' ? ports.rollups?.find(r => r.name === chain)?.proxy : ports[chain]
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const answer = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })
  return (await answer.json()) as Answer
}
