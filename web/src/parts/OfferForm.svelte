<script lang="ts">
// The form for an offer to repay one debt with one collateral: either once, or whenever the health factor falls.
import { type Pool, toDecimal, toUnits } from 'coffer-sdk'
import { discard, draft } from '../lib/draft.svelte.ts'
import { bps, coins, editable, mistyped, ticker, typed } from '../lib/format.ts'
import { healthOf } from '../lib/health.ts'
import { least, positionIn, sale } from '../lib/position.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { which } from '../lib/words.ts'
import Projection from './Projection.svelte'

const { account, pools, debt, sold, standing }: { account: Schemas['Account']; pools: Pool[]; debt: Pool; sold: Pool; standing: boolean } =
  $props()

const key = $props.id()
const dayMillis = 86_400_000
const formName = $derived(`offer ${account.id} ${debt.id} ${sold.id} ${standing}`)
const form = $derived(draft(formName, { below: '1.15', restore: '1.4', much: '', discount: '1', least: '' }))
type Field = keyof typeof form

const amount = $derived(form.much.trim() === '' ? 'max' : typed(form.much, debt))
const discount = $derived(typed(form.discount.replace('%', ''), 2))
const trigger = $derived(typed(form.below, 2))
const target = $derived(typed(form.restore, 2))

const estimate = $derived.by(() => {
  if (amount === undefined || discount === undefined) return undefined
  const owed = toUnits(positionIn(account, debt.id)?.owed ?? '0', debt.decimals)
  const limit = amount === 'max' ? owed : toUnits(amount, debt.decimals)
  const held = toUnits(positionIn(account, sold.id)?.collateral ?? '0', sold.decimals)
  return sale(debt, sold, least(limit, owed), held, toUnits(discount, 2))
})
/** As in the command line, a single sale accepts a price 2% below the current one, and a standing offer accepts any. */
const usualMinPrice = $derived(standing ? '0' : estimate && editable(toDecimal((estimate.price * 98n) / 100n, debt.decimals), debt))
const minPrice = $derived(form.least.trim() === '' ? usualMinPrice : typed(form.least, debt))

const problems: Record<Field, string> = $derived({
  below: !standing || Number(trigger) > 1 ? '' : 'Enter a number above 1, with at most two decimals. Liquidation starts below 1.',
  restore:
    !standing || (Number(target) > Number(trigger ?? 1) && Number(target) < 100)
      ? ''
      : 'Enter a number above the trigger and below 100, with at most two decimals.',
  much: mistyped(form.much, debt) || (Number(amount) === 0 ? 'Enter an amount above 0, or leave the field empty.' : ''),
  discount:
    discount !== undefined && toUnits(discount, 2) <= sold.bonusBps
      ? ''
      : `Enter a percentage with at most two decimals, up to the liquidation penalty of ${bps(sold.bonusBps)}.`,
  least: mistyped(form.least, debt) || (minPrice === undefined && discount && amount ? 'Enter the minimum price.' : ''),
})
const valid = $derived(Object.values(problems).every(problem => problem === ''))
const factor = $derived(healthOf(account.health, pools))

function place(e: Event) {
  e.preventDefault()
  const signer = wallet.current?.signer
  if (!signer || !valid || !amount || !discount || !minPrice) return
  const [here, submitted] = [location.hash, formName]
  sign({
    ask: {
      action: 'Repay with collateral',
      signer,
      account: account.id,
      pool: debt.id,
      collateralPool: sold.id,
      amount,
      minPrice,
      discount,
      ...(standing && trigger && target && { triggerHealthFactor: trigger, targetHealthFactor: target }),
      offerExpires: new Date(Date.now() + (standing ? 365 : 1) * dayMillis),
    },
    says: `offer your ${ticker(sold)}${which(sold)} for sale to repay ${ticker(debt)}${which(debt)}`,
    next() {
      discard(submitted)
      return here
    },
  })
}
</script>

{#snippet field(name: Field, label: string, placeholder: string)}
  <div>
    <label for="{key}-{name}">{label}</label>
    <input
      id="{key}-{name}"
      inputmode="decimal"
      autocomplete="off"
      {placeholder}
      bind:value={form[name]}
      aria-invalid={problems[name] !== ''}
      aria-describedby="{key}-{name}-why"
    >
    <p id="{key}-{name}-why" class={{ says: problems[name] }} aria-live="polite">{problems[name]}</p>
  </div>
{/snippet}

<form onsubmit={place}>
  <p>
    {#if standing}
      For a year, whenever your health factor is below the trigger, buyers may repay enough of your debt to reach the target. They receive
      your {ticker(sold)} at a discount.
    {:else}
      For one day, buyers may repay your debt and receive your {ticker(sold)} at a discount.
    {/if}
    This costs no more than a liquidation, but <b>nobody has to buy, so you can still be liquidated</b>.
  </p>
  <div class="fields">
    {#if standing}
      {@render field('below', 'Trigger health factor', '')}
      {@render field('restore', 'Target health factor', '')}
    {/if}
    {@render field('much', `Maximum ${ticker(debt)} to repay`, standing ? 'No limit' : 'The whole debt')}
    {@render field('discount', 'Discount in percent', '')}
    {@render field('least', `Minimum price of 1 ${ticker(sold)}, in ${ticker(debt)}`, standing ? 'No limit' : (usualMinPrice ?? ''))}
  </div>
  {#if valid && standing}
    <dl class="rows">
      <dt>Fee</dt>
      <dd>{discount}% of what is sold<small>nothing until a sale; a liquidation costs {bps(sold.bonusBps)}</small></dd>
      <dt>Health factor</dt>
      <dd>
        Below {trigger} <span aria-hidden="true">→</span><span class="out">changes to</span> <b>up to {target}</b>
        <small>{factor} now{Number(factor) < Number(trigger) ? ', so the offer can be filled at once' : ''}</small>
      </dd>
    </dl>
  {:else if valid && estimate}
    <Projection
      health={account.health}
      {pools}
      changes={[
        { pool: debt.id, owed: -estimate.repaid },
        { pool: sold.id, collateral: -estimate.sold },
      ]}
    >
      <dt>Collateral sold</dt>
      <dd>
        About {coins(toDecimal(estimate.sold, sold.decimals), sold, 'up')}
        <small>to repay {coins(toDecimal(estimate.repaid, debt.decimals), debt)}</small>
      </dd>
      <dt>Fee</dt>
      <dd>About {coins(toDecimal(estimate.cost, sold.decimals), sold, 'up')}<small>the buyer’s discount, included above</small></dd>
    </Projection>
  {/if}
  <p class="does"><button type="submit" class="main" disabled={!valid}>Review offer</button></p>
  <p class="small" role="status">{valid ? '' : 'Correct the fields above.'}</p>
</form>

<style>
.fields {
  display: grid;
  grid-template-columns: repeat(auto-fill, minmax(min(16rem, 100%), 1fr));
  gap: var(--s3);
  margin-block: var(--s3);
}
</style>
