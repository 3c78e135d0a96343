<script module lang="ts">
export type PositionAction = 'Supply' | 'Repay' | 'Withdraw' | 'Claim'
</script>

<script lang="ts">
// The form or the deposit address for one action on one position.
import type { Coffer } from 'coffer-sdk'
import { ticker } from '../lib/format.ts'
import { seen } from '../lib/route.svelte.ts'
import type { Pool, Schemas } from '../lib/types.ts'
import { which } from '../lib/words.ts'
import PayOut from './PayOut.svelte'
import Slip from './Slip.svelte'

interface Props {
  c: Coffer
  account: Schemas['Account']
  pool: Pool
  action: PositionAction
  /** The amount that completes an earlier deposit. Repay needs it, and Supply may have it. */
  missing?: string | undefined
  close(): void
}
const { c, account, pool, action, missing, close }: Props = $props()
const position = $derived(account.health.positions.find(p => p.pool === pool.id))
</script>

<!-- What was typed for one position must not carry over to another. -->
{#key `${account.id} ${pool.id} ${action}`}
  <div class="part" {@attach seen}>
    <header>
      <h3>{action} {ticker(pool)}{which(pool)}</h3>
      <button type="button" onclick={close}>Close</button>
    </header>
    {#if action === 'Withdraw' || action === 'Claim'}
      <PayOut {action} account={account.id} health={account.health} {pool} most={position?.maxWithdraw ?? '0'} />
    {:else if missing}
      <Slip {c} account={account.id} pool={pool.id} purpose={action === 'Repay' ? 'repay' : 'supply'} amount={missing} />
    {:else if action === 'Supply'}
      <Slip {c} account={account.id} pool={pool.id} purpose="supply" least={pool.minDeposit} fee={pool.depositFee} />
    {/if}
  </div>
{/key}
