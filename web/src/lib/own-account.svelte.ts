import { untrack } from 'svelte'
import { live } from './cluster.svelte.ts'
import { idOf, readAccount } from './mine.svelte.ts'
import { wallet } from './wallet.svelte.ts'

/**
 * The account of the connected wallet, with all pools. After a change of wallet, it is the previous one's until `signer` matches.
 * Call it while a component is created.
 */
export function ownAccount() {
  const data = live(['markets'], async c => {
    const signer = wallet.current?.signer
    return { ...(await readAccount(c, idOf(c, signer))), signer }
  })
  $effect(() => {
    void wallet.current
    untrack(() => data.refresh())
  })
  return data
}
