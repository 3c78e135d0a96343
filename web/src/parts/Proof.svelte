<script lang="ts">
// "Verify my balance." The browser verifies the proof from the genesis members on, and trusts no node.
import { type Coffer, CofferError } from 'coffer-sdk'
import { onDestroy } from 'svelte'
import { net } from '../lib/cluster.svelte.ts'
import { thousands } from '../lib/format.ts'
import { balance } from '../lib/supplied.ts'
import { count, failure, which } from '../lib/words.ts'

const { c, id }: { c: Coffer; id: string } = $props()
let waits = $state(false)
let gone = false
onDestroy(() => (gone = true))

/** A new account has no proof until the members sign the next state root, so it is retried. */
async function check() {
  const { proof } = await import('../lib/keys.ts')
  for (;;) {
    try {
      return await proof(c, id)
    } catch (error) {
      if (gone || !(error instanceof CofferError) || error.code !== 'UNKNOWN_PROOF') throw error
      waits = true
      await new Promise(done => setTimeout(done, 2000))
    }
  }
}
let asked = $state<ReturnType<typeof check>>()

const coin = (pool: string) => c.assets[pool] ?? { symbol: pool, decimals: 8 }
</script>

<p class="does"><button type="button" onclick={() => (asked = check())}>Verify my balance</button></p>
{#if asked}
  {#await asked}
    <p class="small" role="status">
      {waits ? 'Waiting for the members to sign the next summary of all balances. This can take up to a minute.' : 'Verifying the proof'}
    </p>
  {:then p}
    <div class="says" role="status">
      <p><b>Verified in your browser.</b> {p.signers} members signed a summary of {count(p.accounts, 'account')} that includes this one.</p>
      {#each p.pools.filter(x => Number(x.supplied) > 0 || Number(x.suspended) > 0) as x (x.pool)}
        <p>
          The account holds {balance(x.supplied, coin(x.pool))} of the {balance(x.total, coin(x.pool))}{which(coin(x.pool))} that the
          cluster owes.
        </p>
      {/each}
      <p class="small">
        The proof is for log entry {thousands(String(p.rootHeight))}, and the latest entry is {thousands(String(net.logIndex))}. It does not
        prove that the cluster holds these funds on chain.
      </p>
    </div>
  {:catch error}
    <p class="says" role="alert">{failure(error)}</p>
  {/await}
{/if}
