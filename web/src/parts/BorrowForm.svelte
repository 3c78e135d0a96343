<script lang="ts">
// Borrows any asset against what an account has supplied.
import { untrack } from 'svelte'
import { draft } from '../lib/draft.svelte.ts'
import { usd } from '../lib/format.ts'
import { positionIn } from '../lib/position.ts'
import type { Pool, Schemas } from '../lib/types.ts'
import { choice } from '../lib/words.ts'
import PayOut from './PayOut.svelte'

const { account, pools }: { account: Schemas['Account']; pools: Pool[] } = $props()

const id = $props.id()
const form = $derived(draft(`borrow against ${account.id}`, { pool: '' }))
const most = (pool: Pool) => positionIn(account, pool.id)?.maxBorrow ?? '0'
const active = $derived(pools.filter(p => p.active))
/** Borrowers mostly want dollars, and not a coin that they have supplied. */
const appeal = (p: Pool) => (Number(most(p)) > 0 ? 4 : 0) + (Number(positionIn(account, p.id)?.supplied) > 0 ? 0 : 2) + Number(p.stable)
// The default is chosen once, so that the asset does not change beneath an amount that was typed.
const first = untrack(() => [...active].sort((a, b) => appeal(b) - appeal(a))[0]?.id)
const pool = $derived(active.find(p => p.id === (form.pool || first)) ?? active[0])
</script>

<p>
  This account’s {usd(account.health.collateralValue)} of collateral secures the loan. It keeps earning, and
  <b>all of it can be liquidated</b>.
</p>
{#if pool}
  <div class="field">
    <label for={id}>Asset to borrow</label>
    <select {id} value={pool.id} onchange={e => (form.pool = e.currentTarget.value)}>
      {#each active as p (p.id)}
        <option value={p.id}>{choice(p, active)}</option>
      {/each}
    </select>
  </div>
  {#key pool.id}
    <PayOut action="Borrow" account={account.id} health={account.health} {pool} most={most(pool)} />
  {/key}
{/if}

<style>
.field {
  margin-block: var(--s3);
}
</style>
