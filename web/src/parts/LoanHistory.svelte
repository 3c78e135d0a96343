<script lang="ts">
// The activity and the statement of one of a wallet's simple loans, including closed ones.
import type { Coffer } from 'coffer-sdk'
import { short, when } from '../lib/format.ts'
import { type Holding, summary } from '../lib/portfolio.ts'
import Happened from './Happened.svelte'
import Statement from './Statement.svelte'

const { c, holdings }: { c: Coffer; holdings: Holding[] } = $props()

const key = $props.id()
const loans = $derived(
  holdings.filter(h => h.account.loan || h.account.escrow).sort((a, b) => Date.parse(b.account.opened) - Date.parse(a.account.opened)),
)
let chosen = $state('')
const shown = $derived(loans.find(h => h.account.id === chosen) ?? loans[0])
</script>

{#if shown}
  <section class="part">
    <header>
      <h2>Loan history</h2>
      <a class="small" href="#/loan/{shown.account.id}">Loan {short(shown.account.id)}</a>
    </header>
    {#if loans.length > 1}
      <div class="field">
        <label for="{key}-loan">Show the history of</label>
        <select id="{key}-loan" value={shown.account.id} onchange={e => (chosen = e.currentTarget.value)}>
          {#each loans as { account, activities } (account.id)}
            <option value={account.id}>{short(account.id)}, opened {when(account.opened)}: {summary(account, activities)?.state}</option>
          {/each}
        </select>
      </div>
    {/if}
    <Happened rows={shown.activities} />
    <Statement {c} id={shown.account.id} label="Download loan statement (CSV)" />
    <p class="small">A closed loan is removed from this list after some time. Download its statement if you need it for your records.</p>
  </section>
{/if}

<style>
p {
  margin-top: var(--s2);
}
</style>
