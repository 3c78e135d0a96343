import type { Coffer } from 'coffer-sdk'

/** Returns a client for the same cluster that calls only one node. */
export const alone = (c: Coffer, url: string): Coffer => ({ ...c, nodes: [url], link: { ...c.link, at: 0 } })
