<script lang="ts">
// The simple loans and escrow loans that are not closed, with the least healthy first.
import { net } from '../lib/cluster.svelte.ts'
import { day, percent, price, short, ticker } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { type Holding, summary } from '../lib/portfolio.ts'
import { unseenCollateral } from '../lib/transfers.svelte.ts'
import type { Pool } from '../lib/types.ts'
import Entry from './Entry.svelte'

const { pools, holdings, title }: { pools: Pool[]; holdings: Holding[]; title?: string } = $props()

/** The same level as in the banner of the loan page. */
const warnBelow = 1.2
const rank = (health: string | null) => (health === null ? Number.MAX_VALUE : Number(health))
const isSent = (a: Holding['account']) =>
  a.loan?.phase === 'WAITING' && Number(a.loan.missing) > 0 && net.client && unseenCollateral(net.client, a)
const loans = $derived(
  holdings
    .flatMap(h => summary(h.account, h.activities) ?? [])
    .filter(loan => !loan.closed)
    .map(loan => (isSent(loan.account) ? { ...loan, state: 'Your transfer has not been seen yet', next: 'View loan' } : loan))
    .map(loan => ({ ...loan, health: healthOf(loan.account.health, pools) }))
    .sort((a, b) => rank(a.health) - rank(b.health)),
)
</script>

{#if loans.length > 0}
  <section class="part">
    <h2>{title ?? (loans.some(loan => loan.account.escrow) ? 'Loans' : 'Simple loans')}</h2>
    {#each loans as loan (loan.account.id)}
      {const { id, health, escrow } = $derived(loan.account)}
      {const collateral = $derived(health.positions.find(p => p.pool === loan.account.loan?.collateralPool))}
      {const debt = $derived(health.positions.find(p => Number(p.owed) > 0))}
      <Entry>
        <p><strong>{loan.title}</strong></p>
        <p class="small">
          Loan {short(id)} · {loan.health ? `Health factor ${loan.health}` : loan.state}
          {#if debt && collateral?.liquidationPrice}
            · {ticker(collateral)} liquidation price {price(collateral.liquidationPrice, 'up')}
          {/if}
          {#if escrow?.phase === 'ACTIVE'}
            · {escrow.height < escrow.dueHeight ? `due around ${day(escrow.dueAt)}` : 'due now'}
          {/if}
          {#if debt}
            · {percent(debt.borrowApy, 'up')} {escrow?.fixedRateBps ? 'fixed' : 'APY'}
          {/if}
        </p>
        {#if rank(loan.health) < warnBelow}
          <p class="risk" role="alert">This loan is at risk of liquidation. Add collateral or repay part of the debt.</p>
        {/if}
        {#snippet action()}
          <a class="button" href="#/{escrow ? 'escrow' : 'loan'}/{id}">{loan.next}<span class="out">: loan {short(id)}</span></a>
        {/snippet}
      </Entry>
    {/each}
  </section>
{/if}
