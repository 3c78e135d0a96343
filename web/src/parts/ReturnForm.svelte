<script lang="ts">
// The amount, recipient and fee of returning one token. The signing page then shows the whole message.
import { type Ask, type Asset, type Coffer, read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { bare, coins, short, thousands } from '../lib/format.ts'
import { livePayee, walletAddress } from '../lib/payee.svelte.ts'
import { liveQuote } from '../lib/quote.svelte.ts'
import { claimed, feeProblem, heldUnits, readUnits } from '../lib/token-return.ts'
import type { Schemas } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, failure, fromNode, onNetwork, refusal, which } from '../lib/words.ts'
import Address from './Address.svelte'
import ConnectOwner from './ConnectOwner.svelte'
import Quoted from './Quoted.svelte'
import Submit from './Submit.svelte'

interface Props {
  c: Coffer
  account: Schemas['Account']
  /** Any asset of the token's network. It must not change, nor must `purpose` and `token`. */
  network: Asset
  purpose: 'supply' | 'repay'
  token: string
}
const { c, account, network, purpose, token }: Props = $props()

const key = $props.id()
const name = $derived(`return ${account.id} ${network.chain} ${purpose} ${token}`)
const form = $derived(draft(name, { units: undefined as string | undefined, to: undefined as string | undefined, pool: '' }))

let from = ''
let reported: Schemas['TokenBalance'] | undefined
const data = live([], async c => {
  const { depositAddress } = await import('../lib/keys.ts')
  from ||= (await depositAddress(c, { account: account.id, asset: network.id, purpose })).address
  const holding = { id: account.id, chain: network.chain, address: from, token }
  const terms = await read(c, '/v1/accounts/{id}/token-return', holding)
  // Each reading costs the node a call to its chain endpoint, so the balance is kept until an obstacle shows that it may change.
  if (terms.code !== 'OK') reported = undefined
  else reported ??= await read(c, '/v1/accounts/{id}/token-balance', holding).catch(() => undefined)
  return { from, terms, balance: reported }
})

const balance = $derived(data.value?.balance)
const held = $derived(balance && heldUnits(balance))
const obstacle = $derived.by(() => {
  const terms = data.value?.terms
  if (terms && terms.code !== 'OK') return fromNode(terms.detail) || refusal(terms.code)
  if (balance && held === undefined) return `No token with this contract address reports a balance${onNetwork(network)}. Check the network.`
  return held === 0n ? 'This address holds none of the token. Check the network and the address that received it.' : ''
})

const entered = $derived(form.units ?? String(held ?? ''))
const amount = $derived(readUnits(entered, held))
const to = $derived(form.to ?? walletAddress(network))
const payee = livePayee(() => ({ text: to, asset: network, whole: true }))
const fees = $derived(data.value?.terms.fees.filter(f => c.assets[f.pool]?.chain === network.chain) ?? [])
const fee = $derived(fees.find(f => f.pool === form.pool) ?? fees.find(f => !feeProblem(f)) ?? fees[0])
const unpayable = $derived(fee ? feeProblem(fee) : 'This network has no pool from which the fee could be paid.')
const own = $derived(account.controllers.includes(wallet.current?.signer ?? ''))

const ask = $derived.by((): Ask | undefined => {
  const [signer, from] = [wallet.current?.signer, data.value?.from]
  if (!signer || !own || !from || !fee || obstacle || unpayable || amount.units === 0n || !payee.address) return undefined
  return {
    action: 'Return token',
    signer,
    account: account.id,
    from,
    token,
    units: String(amount.units),
    to: payee.address,
    pool: fee.pool,
  }
})
const quote = liveQuote(() => ask)
const why = $derived.by(() => {
  if (amount.units === 0n) return amount.problem ? 'Correct the amount to continue.' : 'Enter the amount to return.'
  if (!payee.address) return payee.problem ? 'Correct the address to continue.' : 'Enter the address that receives the token.'
  return unpayable || quote.rejection || quote.failed ? 'The token cannot be returned now, for the reason shown above.' : ''
})

function next(e: Event) {
  e.preventDefault()
  if (!ask) return
  const [submitted, id] = [name, account.id]
  sign({
    ask,
    says: `return the token ${short(token)}${onNetwork(network)} to ${short(bare(payee.address))}`,
    next(_, outflow) {
      discard(submitted)
      discard(`return ${id}`)
      return outflow ? `#/payout/${outflow}` : `#/return/${id}`
    },
  })
}
</script>

{#if !data.value}
  <p class={data.failed ? 'says anywhere' : 'small'} role="status">{data.failed ? failure(data.failed) : 'Looking up the token…'}</p>
{:else if obstacle}
  <p class="says" role="status">{obstacle}</p>
{:else}
  <form onsubmit={next}>
    <p class="small anywhere">
      {#if held === undefined}
        The node cannot read the balance of <code>{data.value.from}</code>. Check the amount in a block explorer.
      {:else}
        Your address <code>{data.value.from}</code> holds {thousands(String(held))} base units{onNetwork(network)}.
      {/if}
    </p>
    <div class="field">
      <label for="{key}-units">Amount in base units</label>
      <input
        id="{key}-units"
        inputmode="numeric"
        autocomplete="off"
        aria-invalid={amount.problem !== ''}
        aria-describedby="{key}-why"
        bind:value={() => entered, text => (form.units = text)}
      >
      <p id="{key}-why" class={['anywhere', amount.problem ? 'says' : 'under small']} aria-live="polite">
        {amount.problem || (balance && amount.units > 0n ? claimed(amount.units, balance) : '')}
      </p>
    </div>
    <Address label="Recipient on {chainName(network.chain)}" bind:value={() => to, text => (form.to = text)} {payee} />
    {#if fee}
      <div class="field">
        <label for="{key}-pool">Pay the fee from your supply of</label>
        <select id="{key}-pool" bind:value={() => fee.pool, pool => (form.pool = pool)}>
          {#each fees as f (f.pool)}
            <option value={f.pool}>
              {f.symbol}{which(f) || onNetwork(f)}{f.fee ? `: about ${coins(f.fee, f, 'up')}` : ''}
            </option>
          {/each}
        </select>
      </div>
    {/if}
    <div aria-live="polite">
      {#if unpayable || quote.rejection}
        <p class="says">{unpayable || quote.rejection}</p>
      {:else if ask}
        <Quoted {quote} />
      {/if}
    </div>
    <p class="says">Coffer makes one attempt. <b>The fee is not refunded</b>, even if the token rejects the transfer.</p>
    {#if wallet.current && !own}
      <ConnectOwner controllers={account.controllers} />
    {:else}
      <Submit label="Review return" {why} />
    {/if}
  </form>
{/if}

<style>
p + .field {
  margin-top: var(--s3);
}
</style>
