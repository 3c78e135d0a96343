<script lang="ts">
// The figures of a loan that is being entered. They are estimates until a node has quoted it.
import { afterCut, health, type Pool, type soldBelow, toDecimal, toUnits } from 'coffer-sdk'
import { bps, coins, percent, ticker, when } from '../lib/format.ts'
import { worse } from '../lib/health.ts'
import type { LiveQuote } from '../lib/quote.svelte.ts'
import { failure } from '../lib/words.ts'
import Health from './Health.svelte'
import Term from './Term.svelte'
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
<ThresholdCut after={afterCuts} pools={[give]} />
<table>
  <thead>
    <tr>
      <th><span class="out">Item</span></th>
      <th class="n">Before</th>
      <th class="n">After{told ? '' : ' (estimate)'}</th>
    </tr>
  </thead>
  <tbody>
    <tr>
      <th>Debt</th>
      <td class="n">0</td>
      <td class="n"><strong>{coins(debt, take, 'up')}</strong></td>
    </tr>
    <tr>
      <th><Term name="Loan to value" /><small>max {bps(give.ltvBps, 'down')}</small></th>
      <td class="n">–</td>
      <td class="n"><strong>{estimate.ltvBps === null ? '–' : bps(told?.after?.ltvBps ?? estimate.ltvBps)}</strong></td>
    </tr>
    <tr>
      <th>Borrow APY <small>variable</small></th>
      <td class="n">{percent(take.borrowApy, 'up')}</td>
      <td class="n"><strong>{percent(told?.poolAfter?.borrowApy ?? take.borrowApy, 'up')}</strong></td>
    </tr>
    <tr>
      <th>Liquidation penalty <small>of the liquidated debt</small></th>
      <td class="n">–</td>
      <td class="n"><strong>{bps(told?.liquidationPenaltyBps ?? give.bonusBps)}</strong></td>
    </tr>
    <tr>
      <th>Network fee <small>{maxFee ? `at most ${coins(maxFee, take, 'up')}` : 'deducted from the loan'}</small></th>
      <td class="n">–</td>
      <td class="n"><strong>{fee ? coins(fee, take, 'up') : 'Unknown'}</strong></td>
    </tr>
    <tr>
      <th>You receive <small>{maxFee ? `at least ${received(maxFee)}` : 'after the network fee'}</small></th>
      <td class="n">–</td>
      <td class="n"><strong>{received(fee)}</strong></td>
    </tr>
  </tbody>
</table>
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
