/** Who the operators and guardians are, according to one node's settings. */
import { type Coffer, read } from 'coffer-sdk'
import { alone } from './alone.ts'
import type { Schemas } from './types.ts'

export interface Contacts {
  /** The host of the node that makes these claims. */
  by: string
  list: Schemas['Contact'][]
}

const fits = (text: unknown, most: number, pattern: RegExp) => typeof text === 'string' && [...text].length <= most && pattern.test(text)

/** The rules of node.toml, which a dishonest node does not follow. No displayed word may be as long as an address or a key. */
export const isContact = ({ name, website, email }: Schemas['Contact']): boolean =>
  fits(name, 40, /^[\p{L}\p{M}\p{N}.,&'()-]{1,24}( [\p{L}\p{M}\p{N}.,&'()-]{1,24})*$/u) &&
  (website === undefined || fits(website, 100, /^https:\/\/[a-z0-9-]+(\.[a-z0-9-]+)+(\/[\w./~-]*)?$/i)) &&
  (email === undefined || fits(email, 100, /^[\w.+-]+@[a-z0-9-]+(\.[a-z0-9-]+)+$/i)) &&
  !/[a-z0-9]{32}/i.test(`${website?.split('/')[2]} ${email}`)

/** The contacts of the first node that lists any. */
export async function contactsOf(c: Coffer): Promise<Contacts | undefined> {
  for (const url of c.nodes) {
    const list = await read(alone(c, url), '/v1/members', undefined, AbortSignal.timeout(4000))
      .then(({ contacts = [] }) => contacts.filter(isContact))
      .catch(() => [])
    if (list.length > 0) return { by: new URL(url).host, list }
  }
  return undefined
}
