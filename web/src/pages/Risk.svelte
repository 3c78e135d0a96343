<script lang="ts">
import { read } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { bps, coins, short, usd, when } from '../lib/format.ts'
import { failure, refusal } from '../lib/words.ts'
import Fresh from '../parts/Fresh.svelte'

const risk = live(['markets'], c => read(c, '/v1/liquidations'))
const bonds = live(['markets'], c => read(c, '/v1/bonds'))
const past = live(['markets'], c => read(c, '/v1/liquidations/past'))

const explain = (id: number) => (net.client ? read(net.client, '/v1/liquidations/{id}/explain', { id }) : undefined)
const explained = $state<Record<number, ReturnType<typeof explain>>>({})
</script>

<svelte:head><title>Risk · Coffer</title></svelte:head>

<h1>
  {#if risk.value && risk.value.accounts.length > 0}
    <b>{risk.value.accounts.length}</b> {risk.value.accounts.length === 1 ? 'account owes' : 'accounts owe'} more than their collateral
    counts for.
  {:else}
    <b>Every loan</b> is covered by its collateral.
  {/if}
</h1>
<section class="part">
  <header>
    <h2>Below health 1</h2>
    <small>anybody may repay a part and take collateral for it</small>
  </header>
  <Fresh of={risk}>
    {#snippet children(v)}
      {#if v.accounts.length === 0}
        <p>No account. They appear here when prices fall.</p>
      {:else}
        <table>
          <thead>
            <tr>
              <th>Account</th>
              <th class="n">Health</th>
              <th class="n">Owes</th>
              <th class="n desk">Since</th>
            </tr>
          </thead>
          <tbody>
            {#each v.accounts as a (a.id)}
              <tr>
                <th>
                  <a href="#/account/{a.id}">{short(a.id)}</a>{#if a.code !== 'OK'}
                    <small>{refusal(a.code)}</small>
                  {/if}
                </th>
                <td class="n"><strong>{a.healthFactorShown ?? '–'}</strong></td>
                <td class="n">{usd(a.debtValue, 'up')}<small>collateral {usd(a.collateralValue)}</small></td>
                <td class="n desk">{when(a.since)}</td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
    {/snippet}
  </Fresh>
</section>
<section class="part">
  <header>
    <h2>Who pays for losses</h2>
    <small>before any depositor does</small>
  </header>
  <Fresh of={bonds}>
    {#snippet children(v)}
      <article class="item">
        <h3>A loan is not repaid, and its collateral does not suffice</h3>
        <p>
          Treasury, insurance and what operators locked in the pool pay, for
          <strong>{bps(v.coverBps, 'down')}</strong> of what depositors have.
        </p>
      </article>
      <article class="item">
        <h3>Members steal together</h3>
        <p>
          {#if v.external.length > 0}
            Guardians pay from Bitcoin that operators locked outside the pool. The theft cover is
            <strong>{bps(v.theftCoverBps, 'down')}</strong> of the funds in custody. Do not rely on it: this insurance does not yet
            withstand colluding operators.
          {:else}
            Nobody pays: nothing is locked outside the pool.
          {/if}
        </p>
      </article>
      {#if v.bonds.length > 0}
        <table>
          <thead>
            <tr>
              <th>Bond of</th>
              <th class="n">Holds</th>
              <th class="n desk">Locked until</th>
            </tr>
          </thead>
          <tbody>
            {#each v.bonds as b (b.account)}
              <tr>
                <th>{b.member}</th>
                <td class="n">
                  {coins(b.amount, b)}
                  {#each b.owes ?? [] as o (o.pool)}
                    <small>owes {coins(o.amount, o)}</small>
                  {/each}
                </td>
                <td class="n desk">{b.opens ? when(b.opens) : '90 days after it leaves'}</td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
      {#if v.external.length > 0}
        <table>
          <thead>
            <tr>
              <th>Outside the pool, of</th>
              <th class="n">Holds</th>
              <th class="n desk">Counts for</th>
            </tr>
          </thead>
          <tbody>
            {#each v.external as b (b.outpoint)}
              <tr>
                <th>{b.member}</th>
                <td class="n">{coins(b.amount, b)}</td>
                <td class="n desk">{b.blocks > 0 ? `${Math.ceil(b.blocks / 144)} days` : 'nothing any more'}</td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
    {/snippet}
  </Fresh>
</section>
<section class="part">
  <header>
    <h2>Past liquidations</h2>
    <small>each can be computed again from the log</small>
  </header>
  <Fresh of={past}>
    {#snippet children(v)}
      {#each v.liquidations as l (l.id)}
        <article class="item">
          <h3>
            {coins(l.seized, { symbol: l.collateralSymbol, decimals: l.collateralDecimals })} sold for
            {coins(l.repaid, { symbol: l.debtSymbol, decimals: l.debtDecimals })} of debt
          </h3>
          <p class="small">
            {when(l.time)} · <a href="#/account/{l.borrower}">{short(l.borrower)}</a> · health {l.healthFactorBeforeShown} →
            {l.healthFactorAfterShown}
          </p>
          <p class="does"><button type="button" onclick={() => (explained[l.id] = explain(l.id))}>Compute again</button></p>
          {#if explained[l.id]}
            {#await explained[l.id]}
              <p class="small" role="status">Computing</p>
            {:then e}
              <div class="says" role="status">
                <p>{e?.agrees ? 'Every number follows from the log.' : `It does not follow: ${e?.differs}`}</p>
                {#each e?.steps ?? [] as step, i (i)}
                  <p class="small">{step.words}</p>
                {/each}
              </div>
            {:catch error}
              <p class="says" role="alert">{failure(error)}</p>
            {/await}
          {/if}
        </article>
      {:else}
        <p>Nothing was ever sold here, as far as this node remembers.</p>
      {/each}
    {/snippet}
  </Fresh>
</section>
