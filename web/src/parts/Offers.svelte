<script lang="ts">
// An account's offers to repay with collateral, and the form that places one.
import { bps, coins, mistyped, ticker, typed, when } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'

const { account, own }: { account: Schemas['Account']; own: boolean } = $props()

const key = $props.id()
const dayMillis = 86_400_000
const positions = $derived(account.health.positions)
const offers = $derived(account.offers ?? [])
const pairs = $derived(
  positions
    .filter(debt => Number(debt.owed) > 0)
    .flatMap(debt => positions.filter(sold => sold !== debt && Number(sold.supplied) > 0).map(sold => ({ debt, sold }))),
)
const coin = (pool: string) => positions.find(p => p.pool === pool) ?? { symbol: pool, decimals: 0 }
const nameOf = (p: (typeof pairs)[number]) => `${p.debt.pool} with ${p.sold.pool}`

let chosen = $state('')
let standing = $state(true)
let much = $state('')
let below = $state('1.15')
let restore = $state('1.4')
let discount = $state('1')
let least = $state('')
const pair = $derived(pairs.find(p => nameOf(p) === chosen) ?? pairs[0])

/** The terms as they are typed, or a sentence that says what is wrong with them. */
const terms = $derived.by(() => {
  const decimals = pair?.debt.decimals ?? 0
  const amount = much.trim() === '' ? 'max' : typed(much, decimals)
  const minPrice = standing && least.trim() === '' ? '0' : typed(least, decimals)
  const percent = typed(discount.replace('%', ''), 2)
  const trigger = typed(below, 2)
  const target = typed(restore, 2)
  const wrong = mistyped(much, decimals) || mistyped(least, decimals)
  if (wrong) return wrong
  if (amount === undefined || Number(amount) === 0) return 'Enter an amount above 0, or leave it empty to set no limit.'
  if (percent === undefined || Number(percent) >= 100) return 'Enter the discount in percent, with at most two decimals.'
  if (minPrice === undefined) return 'Enter the minimum price that you accept.'
  const common = { amount, minPrice, discount: percent }
  if (!standing) return common
  if (trigger === undefined || Number(trigger) <= 1) return 'Enter a trigger health factor above 1. Liquidation starts below 1.'
  if (target === undefined || Number(target) <= Number(trigger) || Number(target) >= 100)
    return 'The target health factor must be above the trigger and below 100.'
  return { ...common, triggerHealthFactor: trigger, targetHealthFactor: target }
})

const back = () => `#/account/${account.id}`

function place(e: Event) {
  e.preventDefault()
  const signer = wallet.current?.signer
  if (!signer || !pair || typeof terms === 'string') return
  const offerExpires = new Date(Date.now() + (standing ? 365 : 1) * dayMillis)
  const pools = { pool: pair.debt.pool, collateralPool: pair.sold.pool }
  sign({
    ask: { action: 'Repay with collateral', signer, account: account.id, ...pools, ...terms, offerExpires },
    says: `offer your ${ticker(pair.sold)} for sale to repay ${ticker(pair.debt)}`,
    next: back,
  })
}

function cancel(offer: number) {
  const signer = wallet.current?.signer
  if (signer) sign({ ask: { action: 'Cancel offer', signer, account: account.id, offer }, says: `cancel offer ${offer}`, next: back })
}
</script>

{#if offers.length > 0 || (own && pair)}
  <section class="part">
    <h2>Repay with collateral</h2>
    {#each offers as o (o.id)}
      <p>
        Offer {o.id} sells {ticker(coin(o.collateralPool))} at a discount of {bps(o.discountBps)} to repay
        {o.amount ? `up to ${coins(o.amount, coin(o.pool))}` : ticker(coin(o.pool))}, until {when(o.expires)}.
        {#if o.triggerHealthFactor}
          Below a health factor of {o.triggerHealthFactor}, it sells enough to restore {o.targetHealthFactor}.
        {/if}
        {#if Number(o.minPrice) > 0}
          Its minimum price is {coins(o.minPrice, coin(o.pool))}.
        {/if}
        {#if o.code !== 'NOT_TRIGGERED'}
          {o.detail ? `It cannot be filled now: ${o.detail}.` : 'It is waiting for a buyer.'}
        {/if}
        {#if own}
          <button type="button" onclick={() => cancel(o.id)}>Cancel offer {o.id}</button>
        {/if}
      </p>
    {/each}
    {#if own && pair}
      <details>
        <summary>Make an offer</summary>
        <form onsubmit={place}>
          <p>Buyers repay your debt and receive collateral at a discount. This can cost less than a liquidation, but nobody has to buy.</p>
          {#if pairs.length > 1}
            <div class="field">
              <label for="{key}-pair">Repay</label>
              <select id="{key}-pair" value={nameOf(pair)} onchange={e => (chosen = e.currentTarget.value)}>
                {#each pairs as p (nameOf(p))}
                  <option value={nameOf(p)}>{ticker(p.debt)} with {ticker(p.sold)} ({nameOf(p)})</option>
                {/each}
              </select>
            </div>
          {/if}
          <div class="field">
            <label for="{key}-when">When to sell</label>
            <select id="{key}-when" bind:value={standing}>
              <option value={true}>Whenever my health factor falls, for a year</option>
              <option value={false}>Now, or within a day</option>
            </select>
          </div>
          {#if standing}
            <div class="field">
              <label for="{key}-below">Trigger health factor (sell below it)</label>
              <input id="{key}-below" inputmode="decimal" autocomplete="off" bind:value={below}>
            </div>
            <div class="field">
              <label for="{key}-restore">Target health factor (sell enough to reach it)</label>
              <input id="{key}-restore" inputmode="decimal" autocomplete="off" bind:value={restore}>
            </div>
          {/if}
          <div class="field">
            <label for="{key}-much">Maximum {ticker(pair.debt)} to repay (optional)</label>
            <input id="{key}-much" inputmode="decimal" autocomplete="off" bind:value={much}>
          </div>
          <div class="field">
            <label for="{key}-discount">Discount in percent</label>
            <input id="{key}-discount" inputmode="decimal" autocomplete="off" bind:value={discount}>
          </div>
          <div class="field">
            <label for="{key}-least">Minimum price of 1 {ticker(pair.sold)}, in {ticker(pair.debt)}{standing ? ' (optional)' : ''}</label>
            <input id="{key}-least" inputmode="decimal" autocomplete="off" bind:value={least}>
          </div>
          <p class="small" aria-live="polite">{typeof terms === 'string' ? terms : ''}</p>
          <p class="does"><button type="submit" class="main" disabled={typeof terms === 'string'}>Review offer</button></p>
        </form>
      </details>
    {/if}
  </section>
{/if}
