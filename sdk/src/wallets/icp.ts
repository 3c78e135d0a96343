/** Internet Identity. OISY and Plug are not offered, for the reasons in docs/protocol/requests.md, section 2.1. */
import { base64 } from '@scure/base'
import { type Coffer, CofferError, read } from '../index.js'
import { connecting } from './errors.js'
import { endOf, principalOfSession, type Session, sessionKey, sessionOf, signInSession } from './icp-delegation.js'
import { callInWindow } from './icp-window.js'
import { type Found, type Wallet, walletOf } from './wallet.js'

/** A session key signs without a prompt, so sessions are short. */
const sessionMillis = 2 * 3_600_000
/** A session must outlast each request that it signs, and a request is valid for 5 minutes. */
const marginMillis = 6 * 60_000

/** The identity provider of a network. Only a test network's can be configured, because Internet Identity cannot sign for it. */
const providerOf = (chain: string): string | null =>
  chain === 'icp:mainnet' ? 'https://id.ai/authorize' : localStorage.getItem('coffer.identityProvider')

/** Offers Internet Identity if this page can keep a session key and the cluster accepts its signatures. */
export async function icp(chain: string, c: Coffer): Promise<Found[]> {
  const found = internetIdentity(chain)
  return found.length > 0 && (await read(c, '/v1/cluster')).schemes.includes('ic-delegation') ? found : []
}

/** Offers Internet Identity if this page can keep a session key. It asks no node. */
export function internetIdentity(chain: string): Found[] {
  const provider = globalThis.isSecureContext && providerOf(chain)
  if (!provider) return []
  const connect = (): Promise<Wallet> =>
    connecting(async () => {
      const own = sessionKey()
      const params = own.then(({ der }) => ({ publicKey: base64.encode(der), maxTimeToLive: `${sessionMillis}000000` }))
      const session = sessionOf(await callInWindow(provider, 'icrc34_delegation', params), await own)
      if (!usable(session))
        throw new CofferError('NOT_CONNECTED', "the session is too short: choose a longer one, and check this device's clock")
      await stored(sessions => sessions.put(session, chain))
      return walletFor(chain, session)
    })
  const resume = async (): Promise<Wallet | undefined> => {
    const session = await current(chain)
    return session && walletFor(chain, session)
  }
  const notice =
    `Internet Identity gives you a separate account on each website. This one exists only at ${location.origin}, and that site can ` +
    'sign for you while you are signed in. After your first deposit, link a second wallet, so that you keep access if the site disappears.'
  return [{ name: 'Internet Identity', chain, notice, connect, resume }]
}

const usable = (session: Session): boolean => Date.now() < endOf(session) - marginMillis

async function current(chain: string): Promise<Session | undefined> {
  const session = await stored<Session | undefined>(sessions => sessions.get(chain))
  return session && usable(session) ? session : undefined
}

/** It has no balance and cannot send, because the principal belongs to this page and is not the one at which its user keeps coins. */
function walletFor(chain: string, first: Session): Wallet {
  const principal = principalOfSession(first)
  const signer = `${chain}:${principal}`
  // The stored session is read for each use, so that signing out in one tab ends it in all tabs.
  const own = async (): Promise<Session | undefined> => {
    const session = await current(chain)
    return session && principalOfSession(session) === principal ? session : undefined
  }
  const wallet = walletOf(signer, 'ic-delegation', async text => {
    if (text.split('\n').some(line => /^(To|[\w-]+ to): /.test(line) && line.includes(`: ${signer}`)))
      throw new CofferError('NOT_SIGNED', 'no wallet can spend coins at this Internet Identity principal: enter the address of your wallet')
    const session = await own()
    if (!session) throw new CofferError('NOT_SIGNED', 'your Internet Identity session has ended: connect it again')
    return signInSession(session, text)
  })
  return {
    ...wallet,
    onChange(listener) {
      const timer = setInterval(async () => {
        if (await own().catch(() => true)) return
        stop()
        listener(undefined)
      }, 5000)
      const stop = (): void => clearInterval(timer)
      return stop
    },
    async disconnect() {
      if (await own()) await stored(sessions => sessions.delete(chain))
    },
  }
}

/** Runs one operation on the stored sessions. IndexedDB is the only storage that can hold a key without exporting it. */
function stored<T>(operation: (sessions: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  return new Promise<IDBDatabase>((resolve, reject) => {
    const opening = indexedDB.open('coffer.identity')
    opening.onupgradeneeded = () => opening.result.createObjectStore('sessions')
    opening.onsuccess = () => resolve(opening.result)
    opening.onerror = () => reject(opening.error)
  }).then(database =>
    new Promise<T>((resolve, reject) => {
      const transaction = database.transaction('sessions', 'readwrite')
      const request = operation(transaction.objectStore('sessions'))
      transaction.oncomplete = () => resolve(request.result)
      transaction.onabort = () => reject(transaction.error)
    }).finally(() => database.close()),
  )
}
