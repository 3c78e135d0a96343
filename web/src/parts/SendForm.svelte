<script lang="ts">
// The sending wallet with its balance, the amount, and the button. The button names the exact amount that `onsend` receives.
import { type Asset, CofferError, toDecimal, toUnits } from 'coffer-sdk'
import type { Balance } from 'coffer-sdk/wallets'
import { bare, coins, exact, mistyped, short, ticker, typed } from '../lib/format.ts'
import type { Wallet } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure, onNetwork } from '../lib/words.ts'
import WalletIcon from './WalletIcon.svelte'

interface Props {
  from: Wallet
  asset: Asset
  amount: string | undefined
  least: string | undefined
  custom: boolean
  entered: string
  /** Why nothing can be sent at the moment, if so. */
  waits: string
  onsend(amount: string): void
}
let { from, asset, amount, least, custom = $bindable(), entered = $bindable(), waits, onsend }: Props = $props()
const id = $props.id()

const balanceRefreshMillis = 10_000
let balance = $state.raw<Balance>()
let unreadable = $state('')
$effect(() => {
  const [w, of] = [from, asset]
  let current = true
  balance = undefined
  unreadable = ''
  async function refresh() {
    try {
      const found = await w.balance?.(of)
      if (current) [balance, unreadable] = [found, '']
    } catch (error) {
      const network = error instanceof CofferError && error.code === 'WRONG_NETWORK'
      if (current) [balance, unreadable] = [undefined, network ? failure(error) : 'The wallet did not report its balance.']
    }
  }
  void refresh()
  const timer = setInterval(() => document.hidden || refresh(), balanceRefreshMillis)
  return () => {
    current = false
    clearInterval(timer)
  }
})

const free = $derived(custom || amount === undefined)
const shown = $derived(free ? typed(entered, asset.decimals) : amount)
const decimal = (units: bigint) => toDecimal(units, asset.decimals)

const problem = $derived.by(() => {
  if (shown === undefined) return mistyped(entered, asset.decimals)
  const units = toUnits(shown, asset.decimals)
  if (units === 0n) return 'Enter an amount above zero.'
  if (free && least && units < toUnits(least, asset.decimals)) return `Send at least ${exact(least, asset)}.`
  if (balance && units > balance.total) return `The wallet holds only ${exact(decimal(balance.total), asset)}.`
  if (balance && units > balance.spendable)
    return `After the network fee, the wallet can send at most ${exact(decimal(balance.spendable), asset)}.`
  return ''
})
const obstacle = $derived(problem || (shown === undefined ? 'Enter the amount to send.' : waits))

/** Everything that the wallet can send, but no more than the page asks for. */
function max(spendable: bigint) {
  entered = amount !== undefined && toUnits(amount, asset.decimals) < spendable ? amount : decimal(spendable)
}

/** The second half of a double click can land on this button just after it has appeared. */
function singleClick(e: MouseEvent) {
  if (e.detail > 1) e.preventDefault()
}

function submit(e: Event) {
  e.preventDefault()
  if (shown !== undefined && !obstacle) onsend(shown)
}
</script>

<form onsubmit={submit}>
  <p class="from">
    <span><WalletIcon icon={from.icon} />From <b>{from.name}</b> <code>{short(bare(from.signer))}</code></span>
    {#if balance}
      <span>Balance: {coins(decimal(balance.total), asset)}</span>
    {/if}
  </p>
  {#if unreadable}
    <p class="small">{unreadable}</p>
  {/if}
  {#if free}
    <div>
      <label for="{id}-amount">{ticker(asset)} to send</label>
      <div class="amount">
        <input
          id="{id}-amount"
          inputmode="decimal"
          autocomplete="off"
          aria-invalid={problem !== ''}
          aria-describedby="{id}-obstacle"
          bind:value={entered}
        >
        {#if balance}
          <button type="button" onclick={() => balance && max(balance.spendable)}>Max</button>
        {/if}
      </div>
    </div>
  {/if}
  <p id="{id}-obstacle" class={{ small: !problem }} aria-live="polite">{obstacle}</p>
  <p class="does">
    <button type="submit" class="main anywhere" disabled={obstacle !== ''} aria-describedby="{id}-obstacle" onclick={singleClick}>
      Send {shown === undefined ? ticker(asset) : exact(shown, asset)}{onNetwork(asset)}
    </button>
    {#if amount !== undefined}
      <button type="button" onclick={() => (custom = !custom)}>{custom ? 'Use the full amount' : 'Change amount'}</button>
    {/if}
    <button type="button" onclick={() => (wallet.asking = { chain: asset.caip2 })}>Change wallet</button>
  </p>
  <p class="small">Or use the address below, for example from an exchange.</p>
</form>

<style>
form {
  margin-block: var(--s3);
}
form > :not(:empty) {
  margin-top: var(--s2);
}
.from {
  display: flex;
  flex-wrap: wrap;
  justify-content: space-between;
  gap: 0 var(--s3);
}
.amount {
  display: flex;
  gap: var(--s2);
}
.main {
  white-space: normal;
}
</style>
