/** The routes of the guardian that serves this page. The URLs are relative, because a reverse proxy may add a path. */
import type { Coffer, Signed } from 'coffer-sdk'
import { parse } from 'coffer-sdk/text.ts'
import { type Found, watchWallets } from 'coffer-sdk/wallets'
import { internetIdentity } from 'coffer-sdk/wallets/icp.ts'

export interface Claim {
  account: string
  kind: 'account' | 'loan' | 'unsigned loan'
  sats: number
}

async function call(path: string, init?: RequestInit): Promise<Response> {
  const answer = await fetch(path, { ...init, cache: 'no-store', signal: AbortSignal.timeout(60_000) }).catch(() => undefined)
  if (answer?.ok) return answer
  const explained = answer?.headers.get('Content-Type')?.startsWith('text/plain')
  throw new Error((explained && (await answer?.text())) || 'the guardian did not respond: try again, or use another guardian')
}

/** Returns one page of a wallet's claims and how many follow, with the chains whose wallets may sign. */
export const listClaims = async (wallet = '', skip = 0): Promise<{ chains: string[]; claims?: Claim[]; more: number }> =>
  (await call(`claims?${new URLSearchParams({ wallet, skip: String(skip) })}`)).json()

/** Returns the message of a claim, and rejects any other message. The wallet and the payee are CAIP-10 IDs. */
export async function messageFor(wallet: string, account: string, to: string): Promise<string> {
  const text = await (await call(`text?${new URLSearchParams({ wallet, account, to })}`)).text()
  const asked = parse({ brand: /^(.*) asks you /.exec(text)?.[1] ?? '', pools: {} }, text)
  if (asked.action !== 'Redeem' || asked.account !== account || asked.signer !== wallet || asked.to !== to)
    throw new Error('the guardian’s message does not match this claim, so nothing was signed: use another guardian')
  return text
}

function hexToBase64(hex: string): string {
  const digits = hex.replace(/^0x|\s/gi, '')
  if (!/^([0-9a-f]{2})+$/i.test(digits)) throw new Error('the public key must be in hex')
  return btoa(digits.replace(/../g, byte => String.fromCharCode(Number.parseInt(byte, 16))))
}

export async function fileClaim(text: string, { scheme, signature, applicationDomain, format, publicKey }: Signed): Promise<void> {
  const extras = { applicationDomain, format, publicKeyDER: publicKey && hexToBase64(publicKey) }
  await call('redeem', { method: 'POST', body: JSON.stringify({ scheme, text, signature, extras }) })
}

/** Reports the browser's wallets without asking a node. Call the result to stop. */
export function watchSigners(chains: string[], report: (found: Found[]) => void): () => void {
  const icp = chains.find(chain => chain.startsWith('icp:'))
  const identities = icp ? internetIdentity(icp) : []
  // The other connectors need the rest of a client only for balances and transfers.
  const client: Partial<Coffer> = { signers: chains.filter(chain => !chain.startsWith('icp:')), assets: {} }
  return watchWallets(client as Coffer, found => report([...found, ...identities]))
}
