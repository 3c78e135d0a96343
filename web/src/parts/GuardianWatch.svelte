<script lang="ts">
// When each guardian of one role was last seen.
import { short, when } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'

const { title, watch }: { title: string; watch: Schemas['GuardianWatch'] | undefined } = $props()
</script>

{#if watch}
  <table>
    <thead>
      <tr>
        <th>{title}: {watch.watching ? 'watching' : 'too few are watching'}</th>
        <th class="n">Last seen</th>
      </tr>
    </thead>
    <tbody>
      {#each watch.guardians as g (g.key)}
        <tr>
          <th>{short(g.key)}</th>
          <td class="n">
            {g.seen ? when(g.seen) : 'never'}
            <small>{g.snapshot ? `ledger checked up to ${when(g.snapshot)}` : 'no checked copy of the ledger'}</small>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}
