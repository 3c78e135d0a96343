<script lang="ts">
import { live, net } from '../lib/cluster.svelte.ts'
import { bare, coins, span, thousands, when } from '../lib/format.ts'
import { payout, title } from '../lib/journey.ts'
import { internalPurpose, outflowName } from '../lib/outflow-kind.ts'
import { readPayout } from '../lib/payout.ts'
import { route } from '../lib/route.svelte.ts'
import { payoutState } from '../lib/states.ts'
import { results } from '../lib/token-return.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName } from '../lib/words.ts'
import Copy from '../parts/Copy.svelte'
import Fresh from '../parts/Fresh.svelte'
import Icon from '../parts/Icon.svelte'
import Line from '../parts/Line.svelte'
import Tx from '../parts/Tx.svelte'

const id = Number(route.id)
const valid = /^\d{1,15}$/.test(route.id)
const data = valid ? live([`outflow:${id}`, 'sessions'], c => readPayout(c, id)) : undefined
const stops = $derived(data?.value ? payout(data.value.o, data.value.w, data.value.left) : [])
const ended = (o: Schemas['OutflowDetail']) => o.paid || o.state === 'REFUNDED'
</script>

<svelte:head><title>{title(stops) || 'Transfer'} · Coffer</title></svelte:head>

{#if !data}
  <h1>Payout <b>not found</b>.</h1>
  <p class="lead">The link must end with the payout’s number. You can also search for the recipient’s address.</p>
{:else}
  {#if !data.value}
    <h1>Transfer <b>{id}</b></h1>
  {/if}
  <Fresh of={data}>
    {#snippet children({ o, w })}
      {const txid = $derived(o.txid ?? o.local.sent.at(-1)?.txid)}
      {const asset = $derived(net.client?.assets[o.asset])}
      {const back = $derived(o.tokenReturn)}
      <p class="ref">{outflowName(o)} {o.id} · {when(o.created)}{ended(o) ? '' : ` · open for ${span(net.now - Date.parse(o.created))}`}</p>
      <h1><b>{back ? 'Token return' : coins(o.net ?? o.gross, o)}</b> on {chainName(o.chain)}: <b class="wrap">{payoutState(o)}</b>.</h1>
      {#if internalPurpose(o)}
        <p class="lead">{internalPurpose(o)} The coins stay in Coffer.</p>
      {/if}
      <section class="part">
        <Line {stops} flat />
      </section>
      <div class="two">
        <section class="part">
          {#if back?.result}
            <p class="says" role="status">{results[back.result]?.advice}</p>
          {/if}
          {#if o.loss}
            <p class="says" role="status">
              The pool’s lenders bore a loss while this payout was open, and its share of {coins(o.loss, o, 'up')} was charged to your
              account.
              {#if o.state === 'REFUNDED'}
                A payout is refunded if your account cannot cover that share or the pool has a deficit, and you can then request a new one.
                An unsigned loan repeats its returns automatically.
              {/if}
            </p>
          {/if}
          <dl class="rows">
            <dt>Recipient</dt>
            <dd><code>{bare(o.to)}</code></dd>
            {#if back}
              <dt>Token</dt>
              <dd><code>{back.token}</code></dd>
              <dt>Amount</dt>
              <dd class="anywhere">{thousands(back.units)}<small>base units</small></dd>
              <dt>Network fee</dt>
              <dd>
                {coins(back.fee, { symbol: back.feeSymbol, decimals: back.feeDecimals }, 'up')}<small
                  >paid from supply, and not refunded</small
                >
              </dd>
            {:else}
              <dt>{internalPurpose(o) ? 'Amount' : 'You receive'}</dt>
              <dd>
                <Icon symbol={o.symbol} /> {coins(o.net ?? o.gross, o)}{#if !o.net}
                  <small>minus the network fee</small>
                {/if}
              </dd>
              <dt>Network fee</dt>
              <dd>{o.fee ? coins(o.fee, o, 'up') : 'Not known yet'}<small>max {coins(o.maxFee, o, 'up')}</small></dd>
            {/if}
            <dt>Transaction</dt>
            <dd>
              {#if txid}
                <Tx chain={asset?.caip2 ?? ''} {txid} token={asset?.token} /> <Copy text={txid} />
              {:else}
                {ended(o) ? 'None' : 'Not sent yet'}
              {/if}
            </dd>
          </dl>
          {#if w.next}
            <p class="small">Next step if it is still waiting at {when(w.next.at)}: {w.next.what}.</p>
          {/if}
          {#if o.state === 'QUEUED' && o.account && !back && wallet.current}
            <p class="does">
              <button
                type="button"
                onclick={() =>
                  sign({
                    ask: { action: 'Cancel outflow', outflow: id, signer: wallet.current?.signer ?? '', account: o.account ?? '' },
                    says: `cancel payout ${id}`,
                    next: () => `#/payout/${id}`,
                  })}
              >
                Cancel payout
              </button>
            </p>
          {/if}
        </section>
      </div>
    {/snippet}
  </Fresh>
{/if}
