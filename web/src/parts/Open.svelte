<script lang="ts">
// What the connected wallet has open.
import { account, type Coffer, loansOf } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { coins, exact } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'

let searched = ''
let ids: string[] = []

/** Finding them takes many reads, so it is done once for each wallet. */
async function find(c: Coffer, signer: string): Promise<Schemas['Account'][]> {
  if (searched === signer) return Promise.all(ids.map(id => account(c, id)))
  const all = await loansOf(c, signer)
  ids = all.map(a => a.id)
  searched = signer
  return all
}

const loans = live(['markets'], c => (wallet.current ? find(c, wallet.current.signer) : Promise.resolve([])))
$effect(() => {
  void wallet.current
  void loans.refresh()
})

function says(a: Schemas['Account']): { what: string; state: string } | undefined {
  const l = a.loan
  if (!l) return undefined
  const at = (pool: string) => a.health.positions.find(p => p.pool === pool)
  const [give, take] = [at(l.collateralPool), at(l.pool)]
  if (!give || !take) return undefined
  if (l.phase === 'WAITING')
    return {
      what: `${coins(l.amount, take)} against ${coins(l.collateral, give)}`,
      state: Number(l.missing ?? 0) > 0 ? `Send ${exact(l.missing ?? '0', give)}` : 'Deposit pending',
    }
  if (Number(take.owed) > 0)
    return { what: `You owe ${coins(take.owed, take, 'up')}`, state: `Health factor ${a.health.healthFactorShown}` }
  if (Number(give.supplied) > 0) return { what: 'Repaid', state: `${coins(give.supplied, give)} to withdraw` }
  return undefined
}
const open = $derived((loans.value ?? []).flatMap(a => (says(a) ? [{ id: a.id, ...says(a) }] : [])))
</script>

{#if open.length > 0}
  <section class="part">
    <header>
      <h2>Your loans</h2>
      <small>Signed by the connected wallet</small>
    </header>
    <table>
      <tbody>
        {#each open as l (l.id)}
          <tr>
            <th><a href="#/loan/{l.id}">{l.what}</a></th>
            <td class="n">{l.state}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </section>
{/if}
