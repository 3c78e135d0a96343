<script lang="ts">
// What absorbs bad debt and theft before depositors do.
import { read } from 'coffer-sdk'
import { live, net } from '../lib/cluster.svelte.ts'
import { bps, coins, usd, when } from '../lib/format.ts'
import { count, which } from '../lib/words.ts'
import EscrowExposure from './EscrowExposure.svelte'
import Fresh from './Fresh.svelte'
import GuardianWatch from './GuardianWatch.svelte'
import Tx from './Tx.svelte'

const bonds = live(['markets'], c => read(c, '/v1/bonds'))
</script>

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
              Deposits are <strong>not insured</strong>, because too few guardians are watching.
            {:else if !v.insured}
              Deposits are <strong>not insured</strong>, because the cluster does not keep it at 100% or more.
            {/if}
          {:else}
            Deposits are <strong>not insured</strong>, because no operator has locked an external bond.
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
      <EscrowExposure />
      <details class="more" hidden={!v.bondWatch && !v.escrowWatch && v.bonds.length + v.external.length === 0}>
        <summary>Bonds and guardians</summary>
        <GuardianWatch title="Guardians" watch={v.bondWatch} />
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
      </details>
    {/snippet}
  </Fresh>
</section>
