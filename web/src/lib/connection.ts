/** Connects and disconnects wallets, follows their changes of account, and restores them after a reload. */
import type { Wallet as Connector, Found } from 'coffer-sdk/wallets'
import { store, stored } from './storage.ts'
import type { Wallet } from './types.ts'
import { type Choice, choiceKey, wallet } from './wallet.svelte.ts'

/** The wallet that signs has the role "signer". A wallet that only sends has its chain's CAIP-2 ID as its role. */
export type Role = string

/** What stops the listener of each connected wallet. */
const listeners = new Map<Role, () => void>()

export const chainOf = (w: Wallet) => w.signer.split(':', 2).join(':')

/** Wallets supply their own icons. Only inline images are shown, so that no request leaves the page. */
export const iconOf = ({ icon = '' }: Found) => (/^\s*data:image\//.test(icon) ? icon.trim() : undefined)

export const named = (w: Connector, found: Found): Wallet => Object.assign(w, { name: found.name, icon: iconOf(found) })

function assign(role: Role, w: Wallet | undefined) {
  if (role === 'signer') wallet.current = w
  else wallet.senders[role] = w
}

function remember(role: Role, choice: Choice | null | undefined) {
  try {
    store(choiceKey(role), choice)
  } catch {
    // Without storage, the connection lasts until the next reload.
  }
}

function release(role: Role) {
  listeners.get(role)?.()
  listeners.delete(role)
  assign(role, undefined)
}

function follow(role: Role, w: Wallet) {
  release(role)
  assign(role, w)
  // A locked wallet reports no account. Its listener stays, so that the account returns when it is unlocked.
  const stop = w.onChange?.(next => {
    if (next) follow(role, Object.assign(next, { name: w.name, icon: w.icon }))
    else assign(role, undefined)
  })
  listeners.set(role, stop ?? (() => undefined))
}

/** Gives a wallet a role, now and after a reload. A new signer replaces the sending wallet of its own chain, if it can send. */
export function adopt(role: Role, w: Wallet) {
  const chain = chainOf(w)
  if (role === 'signer' && w.send) {
    release(chain)
    remember(chain, undefined)
  }
  follow(role, w)
  const kind = w.test ? 'test' : w.external ? 'external' : 'browser'
  remember(role, { kind, name: w.name, chain, signer: w.signer })
}

/** Forgets a wallet, and then asks it to withdraw the page's access. */
export async function disconnect(role: Role) {
  const w = role === 'signer' ? wallet.current : wallet.senders[role]
  release(role)
  remember(role, role === 'signer' ? null : undefined)
  await w?.disconnect?.()
}

/** A signer outside the browser, whose signatures the user pastes in. */
export async function external(signer: string): Promise<Wallet> {
  const { paste } = await import('./keys.ts')
  const w: Connector = paste(
    signer,
    undefined,
    text =>
      new Promise((take, stop) => {
        wallet.elsewhere = { text, scheme: w.scheme, take, stop }
      }),
  )
  return Object.assign(w, { name: 'External signer', external: true })
}

/** Roles whose saved wallet has been asked to resume. Each is asked once. */
const resumed = new Set<Role>()

/** Restores the saved wallets that are among `found`, without a prompt. Call it whenever more wallets have announced themselves. */
export function restore(found: Found[]) {
  for (const role of new Set(['signer', ...found.map(f => f.chain)])) {
    const saved = stored<Choice | null>(choiceKey(role))
    if (!saved || resumed.has(role) || listeners.has(role)) continue
    const own = found.find(f => saved.kind === 'browser' && f.name === saved.name && f.chain === saved.chain)
    const resuming = saved.kind === 'external' ? external(saved.signer) : own?.resume?.().then(w => w && named(w, own))
    if (!resuming) continue
    resumed.add(role)
    void resuming.then(
      w => {
        // The user may have connected another wallet in the meantime.
        if (w && !listeners.has(role) && stored(choiceKey(role))) follow(role, w)
      },
      () => undefined, // The user can still connect by hand, and then sees the error.
    )
  }
}
