<script lang="ts">
// The accounts that can be liquidated, and past liquidations.
import { read } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { coins, short, usd, when } from '../lib/format.ts'
import { failure, refusal, which } from '../lib/words.ts'
import Fresh from './Fresh.svelte'
import Icon from './Icon.svelte'

const risk = live(['markets'], c => read(c, '/v1/liquidations'))
const past = live(['markets'], c => read(c, '/v1/liquidations/past'))

const explain = (id: number) => (net.client ? read(net.client, '/v1/liquidations/{id}/explain', { id }) : undefined)
const explained = $state<Record<number, ReturnType<typeof explain>>>({})
</script>

<section class="part">
  <h2>Accounts that can be liquidated</h2>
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
        <p>No account has a health factor below 1.</p>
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
  <details class="more">
    <summary>Past liquidations</summary>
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
  </details>
</section>
