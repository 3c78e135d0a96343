<script lang="ts">
// A deposit address. It is derived from the pinned keys, and is not shown if a node reports another one.
import { type Coffer, CofferError, read } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import { canSign } from 'coffer-sdk/utxo.ts'
import { type Snippet, untrack } from 'svelte'
import { hideNodeText } from '../lib/address-shown.svelte.ts'
import { live, net, pools } from '../lib/cluster.svelte.ts'
import { coins, exact, ticker } from '../lib/format.ts'
import { isHalted, needsSweep } from '../lib/halt.ts'
import { mistakes } from '../lib/networks.ts'
import { noteLink, openedLinks } from '../lib/opened-link.svelte.ts'
import { paymentText } from '../lib/payment.ts'
import { send, testnet } from '../lib/testnet.svelte.ts'
import type { Schemas } from '../lib/types.ts'
import { senderOn, wallet } from '../lib/wallet.svelte.ts'
import { chainName, failure, refusal } from '../lib/words.ts'
import Copy from './Copy.svelte'
import DepositWarning from './DepositWarning.svelte'
import FinalityNotice from './FinalityNotice.svelte'
import MessageLengths from './MessageLengths.svelte'
import Payment from './Payment.svelte'
import PoolRoom from './PoolRoom.svelte'
import SegwitAddress from './SegwitAddress.svelte'
import Send from './Send.svelte'
import TheftCover from './TheftCover.svelte'

const {
  c,
  account,
  pool,
  purpose,
  amount: named,
  quote,
  label = 'Amount',
  least,
  fee,
  gift = '1',
  outcome,
  note,
  escrow = false,
  invite = true,
  activities,
}: {
  c: Coffer
  account: string
  pool: string
  purpose: 'supply' | 'repay'
  amount?: string | undefined
  /** The node's figures for the amount. */
  quote?: Schemas['DepositQuote'] | undefined
  label?: string
  least?: string | undefined
  /** What is expected to be deducted for moving the deposit into the vault. */
  fee?: string | undefined
  /** The amount of test coins to send if the page asks for no amount. */
  gift?: string
  /** Shows what sending an amount would do. It follows the amount that the user enters for their wallet. */
  outcome?: Snippet<[amount: string]>
  /** What the amount includes, how long it holds and what becomes of any excess. */
  note?: string
  /** The account is an escrow loan, which has no supply to pay for the return of a token. */
  escrow?: boolean
  /** It is false while the page advises against paying. */
  invite?: boolean
  /** A loan's activities. With them, the page reminds the user of a payment link that they have opened. */
  activities?: Schemas['Activity'][]
} = $props()

hideNodeText()

const asset = $derived(c.assets[pool])
const asked = $derived(quote?.amount ?? named)
/** Pending deposits already cover the amount. */
const covered = $derived(asked !== undefined && Number(asked) === 0)
const requested = $derived(covered ? undefined : asked)
/** A key rotation changes every address, also on a page that is already open. */
const keys = live(['cluster'], c => read(c, '/v1/keys'))
const generation = $derived(keys.value?.notices.at(-1)?.generation ?? 1)
const cluster = live(['cluster'], c => read(c, '/v1/cluster'))
const network = $derived(cluster.value?.chains.find(chain => chain.name === asset?.chain))
const markets = pools()
const halted = $derived(markets.value?.some(p => p.id === pool && isHalted(p)))
// Props change with each snapshot. The address is derived again only if this key changes, or the focus would be lost.
const wanted = $derived(`${account} ${pool} ${purpose} ${generation}`)
/** The user enters an amount for their wallet, so the requested one is not shown beside it. Another address resets this. */
let custom = $derived.by(() => {
  void wanted
  return false
})
const amount = $derived(custom && asset && senderOn(asset.caip2) ? undefined : requested)
/** Internet Identity, the only connector for the Internet Computer, cannot send. Litecoin has no connector. */
const connectable = $derived(asset && asset.chain !== 'icp' && canSign(asset.caip2))
const opened = $derived(openedLinks(account, activities ?? []).some(link => activities && link.pool === pool && link.purpose === purpose))
let repinned = $state(0)
const shown = $derived.by(() => {
  void wanted
  void repinned
  return untrack(() => load(c, account, pool, purpose))
})

/** Retries while no node responds or the keys do not exist yet. */
async function patiently<T>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask()
    } catch (error) {
      if (!(error instanceof CofferError) || !(error.retryable || error.code === 'NO_KEYS')) throw error
      await new Promise(done => setTimeout(done, 2000))
    }
  }
}

async function load(c: Coffer, account: string, pool: string, purpose: 'supply' | 'repay') {
  const { depositAddress, qr } = await import('../lib/keys.ts')
  const { address, taproot, icrc1 } = await patiently(() => depositAddress(c, { account, asset: pool, purpose }))
  // The address and its asset travel together, so that a wallet never gets one of them from an earlier slip.
  const asset = c.assets[pool]
  const to = asset && { account, asset, purpose, address: icrc1 ?? taproot ?? address }
  return { address: taproot ?? address, segwit: taproot && address, icrc1, qr, to }
}
</script>

{#if asset}
  {#await shown}
    <div class="slip late" aria-busy="true">
      <p class="out">Deriving the deposit address</p>
      <i class="ghost a"></i>
    </div>
  {:then { address, segwit, icrc1, qr, to }}
    {#if quote && Number(quote.incoming) > 0}
      <p class="says" role="status">
        A deposit of {coins(quote.incoming, asset)} is pending.
        {covered ? 'It is enough, so do not send more.' : 'The amount below takes that into account.'}
      </p>
    {/if}
    {#if quote?.blocked && !covered && !network?.stalled}
      <p class="risk" role="alert">A deposit of this amount may not be credited now. {refusal(quote.blocked)}</p>
    {/if}
    {#if network?.stalled}
      <p class="risk" role="alert">
        {chainName(asset.chain)} has an outage. A {purpose === 'repay' ? 'repayment' : 'deposit'} that you send now may not count until it
        ends. Do not send it twice.
      </p>
    {/if}
    {#if halted && (needsSweep(asset) || purpose === 'supply')}
      <p class="risk" role="alert">
        {ticker(asset)} is halted.
        {needsSweep(asset)
          ? 'This transfer counts only after the halt. Do not send it twice.'
          : 'You cannot withdraw it until the halt ends.'}
      </p>
    {/if}
    <FinalityNotice asset={pool} repay={purpose === 'repay'} />
    {#if purpose === 'supply'}
      <PoolRoom id={pool} {amount} />
      <TheftCover />
      {#if wallet.current && !wallet.current.test}
        <MessageLengths open={wallet.current.external === true} />
      {/if}
    {/if}
    {#if to}
      {#key to}
        <Send
          {account}
          {to}
          amount={requested}
          least={least ?? quote?.minimum}
          covered={!invite || (covered && Number(quote?.incoming) > 0)}
          {outcome}
          bind:custom
        >
          {#if !net.pinned}
            <p class="small">First check that another operator’s node shows the same address.</p>
          {/if}
          <Payment
            {asset}
            address={icrc1 ?? address}
            {amount}
            {label}
            by={qr}
            onlink={() => activities && amount && noteLink(account, { pool, purpose, amount }, activities)}
            {opened}
            invite={invite && !covered && !senderOn(asset.caip2)}
            connect={connectable ? () => (wallet.asking = { chain: asset.caip2 }) : undefined}
            faucet={testnet.token ? () => send(c, pool, address, amount ?? gift) : undefined}
          >
            {#if icrc1 && icrc1 !== address}
              <dt>Account ID, for sending from an exchange</dt>
              <dd><code>{address}</code> <Copy text={address} /></dd>
            {/if}
          </Payment>
          {#if segwit}
            <SegwitAddress address={segwit} link={paymentText(asset, segwit, amount)} by={qr} />
          {/if}
          <p class="small">
            {#if requested}
              {note}
            {:else if least}
              The minimum deposit for the next hour is {exact(least, asset)}.
            {/if}
            {#if fee && Number(fee) > 0}
              A network fee of about {coins(fee, asset, 'up')} is deducted.
            {/if}
            <DepositWarning {asset} />
          </p>
          {const others = $derived(mistakes(asset, Object.values(c.assets), network?.tokenReturns === true && !escrow))}
          {#if isEvm(asset.caip2)}
            <details class="small mistakes">
              <summary>Other tokens, and coins on other networks, can be lost</summary>
              {others}
            </details>
          {:else}
            <p class="small mistakes">{others}</p>
          {/if}
        </Send>
      {/key}
    {/if}
  {:catch error}
    <p class="risk" role="alert">{failure(error)} Do not send anything.</p>
    {#if error?.code === 'KEYS_UNCONFIRMED'}
      {#await import('./Repin.svelte') then m}
        <m.default {c} onaccepted={() => repinned++} />
      {/await}
    {/if}
  {/await}
{/if}

<style>
.mistakes {
  margin-block: var(--s2);
}
</style>
