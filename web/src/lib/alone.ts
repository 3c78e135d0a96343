import type { Coffer } from 'coffer-sdk'

/** The same cluster, but this one node is asked and no other. */
export const alone = (c: Coffer, url: string): Coffer => ({ ...c, nodes: [url], link: { ...c.link, at: 0 } })
