<script lang="ts">
import { read } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { bps, coins, short, usd, when } from '../lib/format.ts'
import { count, failure, refusal, which } from '../lib/words.ts'
import EscrowExposure from '../parts/EscrowExposure.svelte'
import Fresh from '../parts/Fresh.svelte'
import GuardianWatch from '../parts/GuardianWatch.svelte'
import Icon from '../parts/Icon.svelte'
import Tx from '../parts/Tx.svelte'

const risk = live(['markets'], c => read(c, '/v1/liquidations'))
const bonds = live(['markets'], c => read(c, '/v1/bonds'))
const past = live(['markets'], c => read(c, '/v1/liquidations/past'))

const explain = (id: number) => (net.client ? read(net.client, '/v1/liquidations/{id}/explain', { id }) : undefined)
const explained = $state<Record<number, ReturnType<typeof explain>>>({})
</script>

<svelte:head><title>Risk · Coffer</title></svelte:head>

<h1>
  {#if risk.value && risk.value.accounts.length > 0}
    <b>{count(risk.value.accounts.length, 'account')}</b> {risk.value.accounts.length === 1 ? 'has' : 'have'} a health factor below 1.
  {:else if risk.value}
    <b>No account</b> has a health factor below 1.
  {:else}
    Risk
  {/if}
</h1>
<section class="part">
  <header>
    <h2>Accounts at risk of liquidation</h2>
    <small>Anyone can repay part of the debt and receive collateral plus a bonus</small>
  </header>
  <Fresh of={risk}>
    {#snippet children(v)}
      {#each v.escrows ?? [] as e (e.id)}
        <p class="item">
          <a href="#/escrow/{e.id}">Escrow loan {short(e.id)}</a>
          {e.due ? 'is due, and has' : 'has'} a health factor of {e.healthFactorShown ?? '–'}.
          {e.code === 'OK' ? 'It can be liquidated only as a whole.' : refusal(e.code)}
        </p>
      {/each}
      {#if v.accounts.length === 0}
        <p>An account appears here when its health factor falls below 1.</p>
      {:else}
        <table>
          <thead>
            <tr>
              <th>Account</th>
              <th class="n">Health factor</th>
              <th class="n">Debt</th>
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
    <h2>Loss coverage</h2>
    <small>Funds that absorb losses before depositors do</small>
  </header>
  <Fresh of={bonds}>
    {#snippet children(v)}
      <article class="item">
        <h3>Bad debt</h3>
        <p>
          First-loss cover: <strong>{bps(v.coverBps, 'down')}</strong> of deposits. If a borrower’s collateral does not cover their debt,
          the treasury, insurance accounts and operators’ bonds pay first. The pool’s depositors share the rest.
        </p>
      </article>
      <article class="item">
        <h3>Theft by colluding operators</h3>
        <p>
          {#if v.external.length > 0}
            The theft cover is <strong>{bps(v.theftCoverBps, 'down')}</strong> of deposits.
            {#if !v.insured && Math.min(v.theftCoverBps, v.coverLimitBps ?? 0) >= 10_000}
              Deposits are <strong>not insured</strong>, because
              {v.bondWatch ? 'too few guardians are watching' : 'the cover limit is effective only from protocol version 4 on'}.
            {:else if !v.insured}
              Deposits are <strong>not insured</strong>, because the cluster does not keep it at 100% or more.
            {/if}
          {:else}
            Deposits are <strong>not insured</strong>, because no operator has locked an external bond.
          {/if}
          {#if v.guardians.length > 0 && !v.bondWatch}
            Whether the guardians are watching is unknown before protocol version 5.
          {/if}
          {#if v.coverRoomValue !== undefined}
            There is room for {usd(v.coverRoomValue)} of new supply.
          {/if}
        </p>
        {#if v.external.length > 0}
          <p class="small">
            Operators lock Bitcoin outside the pool. If coins are stolen or keys are lost, guardians can pay you from it, in Bitcoin, at the
            last checked prices. Your balance is covered once it is credited as supply and appears in the guardians’ copy of the ledger.
            Payment is complete, apart from fees, only while cover is at least 100%, and it depends on honest guardians. Uncredited or
            suspended deposits, bad debt, an issuer’s freeze or seizure and the theft of your own key are not covered.
          </p>
        {/if}
      </article>
      <GuardianWatch title="Guardians" watch={v.bondWatch} />
      <EscrowExposure />
      <GuardianWatch title="Escrow guardians" watch={v.escrowWatch} />
      {#if v.bonds.length > 0}
        <table>
          <thead>
            <tr>
              <th>Member with a pool bond</th>
              <th class="n">Amount</th>
              <th class="n desk">Locked until</th>
            </tr>
          </thead>
          <tbody>
            {#each v.bonds as b (b.account)}
              <tr>
                <th>{b.member}</th>
                <td class="n">
                  {coins(b.amount, b)}{which(b)}
                  {#each b.owes ?? [] as o (o.pool)}
                    <small>owes {coins(o.amount, o, 'up')}{which(o)}</small>
                  {/each}
                </td>
                <td class="n desk">{b.opens ? when(b.opens) : '90 days after the member leaves'}</td>
              </tr>
            {/each}
          </tbody>
        </table>
      {/if}
      {#if v.external.length > 0}
        <table>
          <thead>
            <tr>
              <th>Member with an external bond</th>
              <th class="n">Amount</th>
              <th class="n desk">Cover remaining</th>
            </tr>
          </thead>
          <tbody>
            {#each v.external as b (b.outpoint)}
              <tr>
                <th>
                  {b.member}<small><Tx chain={net.client?.pin.chains.btc ?? ''} txid={b.outpoint.split(':')[0] ?? ''} brief /></small>
                </th>
                <td class="n">
                  {coins(b.amount, b)}
                  {#if b.formerGuardians}
                    <small>under former guardians</small>
                  {/if}
                </td>
                <td class="n desk">{b.blocks > 0 ? count(Math.ceil(b.blocks / 144), 'day') : 'none'}</td>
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
    <small>Each one can be recomputed from the log</small>
  </header>
  <Fresh of={past}>
    {#snippet children(v)}
      {#each v.liquidations as l (l.id)}
        <article class="item">
          <h3>
            {const sold = $derived({ pool: l.collateralPool, symbol: l.collateralSymbol, decimals: l.collateralDecimals })}
            {const debt = $derived({ pool: l.debtPool, symbol: l.debtSymbol, decimals: l.debtDecimals })}
            <Icon symbol={l.collateralSymbol} />
            {coins(l.seized, sold)}{which(sold)} liquidated to repay
            {coins(l.repaid, debt)}{which(debt)} of debt
          </h3>
          <p class="small">
            {when(l.time)} · <a href="#/account/{l.borrower}">{short(l.borrower)}</a> · health factor {l.healthFactorBeforeShown} →
            {l.healthFactorAfterShown}
          </p>
          <p class="does"><button type="button" onclick={() => (explained[l.id] = explain(l.id))}>Recompute</button></p>
          {#if explained[l.id]}
            {#await explained[l.id]}
              <p class="small" role="status">Recomputing</p>
            {:then e}
              <div class="says" role="status">
                <p>{e?.agrees ? 'The recomputed figures match the log.' : `The recomputed figures differ from the log: ${e?.differs}`}</p>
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
        <p>This node’s history contains no liquidations.</p>
      {/each}
    {/snippet}
  </Fresh>
</section>
