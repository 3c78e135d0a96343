<script lang="ts">
// The simple loans and escrow loans that are not closed, with the least healthy first.
import { net } from '../lib/cluster.svelte.ts'
import { day, percent, price, short, ticker } from '../lib/format.ts'
import { healthOf, inDanger } from '../lib/health.ts'
import { type Holding, summary } from '../lib/portfolio.ts'
import { unseenCollateral } from '../lib/transfers.svelte.ts'
import type { Pool } from '../lib/types.ts'
import { verifiedPage } from '../lib/unsigned.ts'
import Entry from './Entry.svelte'
import Rating from './Rating.svelte'

/** `separate` means that the page also shows supply, which a borrower could take for these loans' collateral. */
const { pools, holdings, separate = false }: { pools: Pool[]; holdings: Holding[]; separate?: boolean } = $props()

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
    <h2>Loans</h2>
    {#if separate}
      <p>Each has its own collateral. <b>Your supply does not secure them.</b></p>
    {/if}
    {#each loans as loan, i (loan.account.id)}
      {const { id, health, escrow } = $derived(loan.account)}
      {const collateral = $derived(health.positions.find(p => p.pool === loan.account.loan?.collateralPool))}
      {const debt = $derived(health.positions.find(p => Number(p.owed) > 0))}
      <Entry>
        <p><strong>{loan.title}</strong></p>
        <p>
          {#if loan.health}
            Health factor <Rating shown={loan.health} />
          {:else}
            {loan.state}
          {/if}
        </p>
        <p class="small">
          {escrow ? 'Escrow' : 'Simple'} loan {short(id)}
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
        {#snippet action()}
          <a
            class={['button', { main: i === 0 && inDanger(loan.health) }]}
            href={(net.client && verifiedPage(net.client, loan.account)) || `#/${escrow ? 'escrow' : 'loan'}/${id}`}
            >{inDanger(loan.health) ? 'Add collateral or repay' : loan.next}<span class="out">: loan {short(id)}</span></a
          >
        {/snippet}
      </Entry>
    {/each}
  </section>
{/if}
