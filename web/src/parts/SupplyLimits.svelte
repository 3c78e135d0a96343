<script lang="ts">
// Says beside a supplied balance that the pool has a deficit, and why not all of the balance can be withdrawn.
import { coins } from '../lib/format.ts'
import { deficit, limitOf } from '../lib/limits.ts'
import type { Pool, Schemas } from '../lib/types.ts'

const { health, pool }: { health: Schemas['Health']; pool: Pool | undefined } = $props()

const limit = $derived(pool && limitOf(health, 'Withdraw', pool.id))
</script>

{#if pool && limit?.amount !== undefined}
  <small>{coins(limit.amount, pool)} can be withdrawn. {limit.why}</small>
{/if}
{#if deficit(pool)}
  <small>{deficit(pool)}</small>
{/if}
