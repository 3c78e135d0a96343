<script lang="ts">
// Where coins are to be sent. The address is derived here, from the pinned keys; a node that names another one gets nothing shown.
import { type Coffer, CofferError } from 'coffer-sdk'
import { untrack } from 'svelte'
import { net } from '../lib/cluster.svelte.ts'
import { coins, exact, when } from '../lib/format.ts'
import { send, testnet } from '../lib/testnet.svelte.ts'
import type { Schemas } from '../lib/types.ts'
import { chainName, failure, refusal } from '../lib/words.ts'
import Copy from './Copy.svelte'
import DepositWarning from './DepositWarning.svelte'
import Qr from './Qr.svelte'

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
}: {
  c: Coffer
  account: string
  pool: string
  purpose: 'supply' | 'repay'
  amount?: string | undefined
  /** The node's figures for the amount. Nodes of earlier releases give none. */
  quote?: Schemas['DepositQuote'] | undefined
  label?: string
  least?: string | undefined
  /** What is expected to be deducted for moving the deposit into the vault. */
  fee?: string | undefined
  /** Test coins that are sent where no amount is asked for. */
  gift?: string
} = $props()

const asset = $derived(c.assets[pool])
const asked = $derived(quote?.amount ?? named)
/** What is on its way suffices. */
const covered = $derived(asked !== undefined && Number(asked) === 0)
const amount = $derived(covered ? undefined : asked)
// Props come anew with each snapshot. The address is computed again only for another one: the button in focus would be gone.
const wanted = $derived(`${account} ${pool} ${purpose}`)
const shown = $derived.by(() => {
  void wanted
  return untrack(() => load(c, account, pool, purpose))
})
let sent = $state('')
let busy = $state(false)

/** Silence is no lie: where nobody answers, the address is asked about again. */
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
  return { address: taproot ?? address, icrc1, qr }
}

/** What wallets read. Never a link that names a token: some have paid the token's contract. */
const link = (address: string) => (asset?.chain === 'btc' ? `bitcoin:${address}${amount ? `?amount=${amount}` : ''}` : address)

async function faucet(address: string) {
  busy = true
  sent = ''
  try {
    await send(c, pool, address, amount ?? gift)
    sent = 'Sent. The deposit appears once it is in a block.'
  } catch (error) {
    sent = failure(error)
  }
  busy = false
}

const groups = (address: string) =>
  address.startsWith('0x') ? ['0x', ...(address.slice(2).match(/.{1,4}/g) ?? [])] : (address.match(/.{1,4}/g) ?? [])
</script>

{#if asset}
  {#await shown}
    <div class="slip late" aria-busy="true">
      <p class="out">Deriving the deposit address</p>
      <i class="ghost a"></i>
    </div>
  {:then { address, icrc1, qr }}
    {#if quote && Number(quote.incoming) > 0}
      <p class="says" role="status">
        A deposit of {coins(quote.incoming, asset)} is pending.
        {covered ? 'It is enough, so do not send more.' : 'The amount below takes that into account.'}
      </p>
    {/if}
    {#if quote?.blocked && !covered}
      <p class="risk" role="alert">A deposit of this amount may not be credited now. {refusal(quote.blocked)}</p>
    {/if}
    <div class="slip">
      <Qr text={link(icrc1 ?? address)} by={qr} />
      <dl>
        {#if amount}
          <dt>{label}</dt>
          <dd class="big anywhere">{exact(amount, asset)}</dd>
        {/if}
        <dt>Send to this address on {chainName(asset.chain)}</dt>
        <dd class={['address', { hex: address.startsWith('0x') }]} data-address={icrc1 ?? address}>
          {#each groups(icrc1 ?? address) as part, i (i)}
            <span>{part}</span>
          {/each}
        </dd>
        {#if icrc1}
          <dt>Account ID, for sending from an exchange</dt>
          <dd><code>{address}</code> <Copy text={address} /></dd>
        {/if}
        <dd class="does">
          <Copy main={!testnet.token} text={icrc1 ?? address} what="Copy address" />
          {#if amount}
            <Copy text={amount} what="Copy amount" />
          {/if}
          {#if testnet.token}
            <button type="button" class="main" disabled={busy} onclick={() => faucet(address)}>Send test coins</button>
          {/if}
        </dd>
      </dl>
    </div>
    <p class="small" aria-live="polite">{sent}</p>
    <p class="small">
      {#if quote && !covered}
        The amount includes fees and is valid until {when(quote.validUntil)}. You keep any excess.
      {/if}
      {#if least}
        The minimum deposit for the next hour is {exact(least, asset)}.
      {/if}
      {#if fee && Number(fee) > 0}
        A network fee of about {coins(fee, asset, 'up')} is deducted.
      {/if}
      <DepositWarning {asset} />
      {#if !net.pinned}
        A single node served this page. Before you send real funds, check that another operator’s node shows the same address.
      {/if}
    </p>
  {:catch error}
    <p class="risk" role="alert">{failure(error)} Do not send anything.</p>
  {/await}
{/if}
