<script lang="ts">
// The figures of a loan that is being entered. They are estimates until a node has quoted it.
import { afterCut, health, type Pool, type soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import { bps, coins, price, ticker, when } from '../lib/format.ts'
import { worse } from '../lib/health.ts'
import { liquidationPrices } from '../lib/loan-risk.ts'
import type { LiveQuote } from '../lib/quote.svelte.ts'
import { failure } from '../lib/words.ts'
import FinalityNotice from './FinalityNotice.svelte'
import Health from './Health.svelte'
import PriceChart from './PriceChart.svelte'
import Term from './Term.svelte'
import TheftCover from './TheftCover.svelte'
import ThresholdCut from './ThresholdCut.svelte'

interface Props {
  give: Pool
  take: Pool
  collateral: string
  borrowed: string
  estimate: ReturnType<typeof health>
  sold: ReturnType<typeof soldBelow>
  quote: LiveQuote
}
const { give, take, collateral, borrowed, estimate, sold, quote }: Props = $props()

const told = $derived(quote.value?.prepared.preview)
/** The node's fee for this loan, or until it answers the pool's usual one. */
const fee = $derived(told?.fee ?? (take.payoutFee.unknown ? undefined : take.payoutFee.fee))
const command = $derived(quote.value?.prepared.command)
const maxFee = $derived(command && 'maxFee' in command ? command.maxFee : undefined)
/** For a payment link with an amount, the maximum fee is borrowed on top of what was entered. */
const debt = $derived(command && 'amount' in command ? command.amount : borrowed)
const prices = $derived(liquidationPrices([{ pool: give, amount: collateral }], [{ pool: take, amount: debt }]))
const rising = $derived(prices.find(p => p.rises))
const afterCuts = $derived(
  give.thresholdCut && {
    cuts: [give.thresholdCut],
    ...health([{ pool: afterCut(give), amount: collateral }], [{ pool: take, amount: debt }]),
  },
)
function received(deducted = '0'): string {
  const rest = toUnits(debt, take.decimals) - toUnits(deducted, take.decimals)
  return coins(toDecimal(rest > 0n ? rest : 0n, take.decimals), take)
}
</script>

<Health shown={worse(told?.after, estimate)} symbol={ticker(give)} today={give.price?.low ?? '0'} {sold} />
{#if rising}
  <p>The loan can also be liquidated if {ticker(take)} is above <b>{price(rising.price)}</b>.</p>
{/if}
<ThresholdCut after={afterCuts} pools={[give]} />
{#if net.client && prices[0]}
  <PriceChart c={net.client} pool={prices[0].pool} liquidationPrice={prices[0].price} />
{/if}
<dl class="rows">
  <dt>You receive</dt>
  <dd>
    <strong>{received(fee)}</strong><small>{maxFee ? `at least ${received(maxFee)}` : fee ? 'estimate' : 'less the network fee'}</small>
  </dd>
</dl>
<FinalityNotice asset={give.id} />
<TheftCover />
<details class="more">
  <summary>Fees and limits</summary>
  <dl class="rows">
    <dt>Debt</dt>
    <dd>{coins(debt, take, 'up')}</dd>
    <dt><Term name="Loan to value" /></dt>
    <dd>{estimate.ltvBps === null ? '–' : bps(told?.after?.ltvBps ?? estimate.ltvBps)}<small>max {bps(give.ltvBps, 'down')}</small></dd>
    <dt>Liquidation penalty</dt>
    <dd>{bps(told?.liquidationPenaltyBps ?? give.bonusBps)}<small>of the liquidated debt</small></dd>
    <dt>Network fee</dt>
    <dd>
      {fee ? coins(fee, take, 'up') : 'Unknown'}<small>{maxFee ? `at most ${coins(maxFee, take, 'up')}` : 'deducted from the loan'}</small>
    </dd>
  </dl>
</details>
<div aria-live="polite">
  {#if quote.failed}
    <p class="says">{failure(quote.failed)}</p>
  {:else if quote.value?.costly}
    <p class="says">The network fee can exceed 5% of this loan. You can accept it in the next step.</p>
  {/if}
  {#if told?.expectedAfterCaps}
    <p class="says">The outflow cap would delay this payout until around {when(told.expectedAfterCaps)}.</p>
  {/if}
</div>
