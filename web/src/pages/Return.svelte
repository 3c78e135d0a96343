<script lang="ts">
// The unlisted tokens at an account's addresses, and the form that returns one.
import { read } from 'coffer-sdk'
import { tick } from 'svelte'
import { live } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { short, when } from '../lib/format.ts'
import { readAccount } from '../lib/mine.svelte.ts'
import { route } from '../lib/route.svelte.ts'
import { readContract } from '../lib/token-return.ts'
import type { Schemas } from '../lib/types.ts'
import { chainName } from '../lib/words.ts'
import Entry from '../parts/Entry.svelte'
import Fresh from '../parts/Fresh.svelte'
import Happened from '../parts/Happened.svelte'
import ReturnForm from '../parts/ReturnForm.svelte'
import Tx from '../parts/Tx.svelte'

const id = route.id
const data = live([`account:${id}`], async c => {
  const [mine, { chains }] = await Promise.all([readAccount(c, /^[0-9a-f]{32}$/.test(id) ? id : ''), read(c, '/v1/cluster')])
  // Each network is represented by one of its assets.
  const networks = chains.flatMap(chain => (chain.tokenReturns && Object.values(c.assets).find(a => a.chain === chain.name)) || [])
  const seen = mine.account && networks.length > 0 ? (await read(c, '/v1/accounts/{id}/unlisted-tokens', { id })).tokens : []
  return { ...mine, networks, seen }
})

const form = draft(`return ${id}`, { chain: '', purpose: 'supply' as 'supply' | 'repay', token: '' })
const network = $derived(data.value?.networks.find(a => a.chain === form.chain) ?? data.value?.networks[0])
const typed = $derived(network ? readContract(form.token, network) : { contract: '', problem: '' })
let field = $state<HTMLElement>()

async function choose({ chain, purpose, token }: Schemas['UnlistedToken']) {
  Object.assign(form, { chain, purpose: purpose === 'repay' ? 'repay' : 'supply', token })
  await tick()
  field?.focus()
}
</script>

<svelte:head><title>Return a token · Coffer</title></svelte:head>

<p class="ref anywhere"><a href="#/account/{id}">Account {id}</a></p>
<h1>Return an <b>unlisted token</b>.</h1>
<Fresh of={data} rows={5}>
  {#snippet children({ c, account, activities, seen, networks })}
    {#if !account}
      <p class="lead">There is no account with this ID.</p>
    {:else if !network}
      <p class="lead">This cluster cannot return tokens at present.</p>
    {:else}
      <p class="lead">
        Coffer does not credit a token that it does not list. If such an ERC-20 token reached one of this account’s addresses, Coffer can
        send it to an address of your choice, at the account’s cost.
      </p>
      <div class="two even">
        <section class="part">
          <h2>Tokens that arrived</h2>
          {#each seen as t, i (i)}
            {const current = $derived(
              [account.addresses, account.networkAddresses].flat().some(a => a?.chain === t.chain && a.address === t.address),
            )}
            <Entry>
              <p><code>{t.token}</code></p>
              <p class="small">
                On {chainName(t.chain)}, at the {t.purpose === 'repay' ? 'repayment' : 'deposit'} address{t.seen ? `, ${when(t.seen)}` : ''}
                ·
                <Tx chain={t.caip2} txid={t.txid} brief />
              </p>
              {#snippet action()}
                {#if current && networks.some(a => a.chain === t.chain)}
                  <button type="button" aria-label="Select {short(t.token)} on {chainName(t.chain)}" onclick={() => choose(t)}>
                    Select
                  </button>
                {:else}
                  <small>{current ? 'This network allows no returns.' : 'It is at an address of earlier keys.'}</small>
                {/if}
              {/snippet}
            </Entry>
          {:else}
            <p>The node has seen none. It can miss tokens, so you can also enter a contract address yourself.</p>
          {/each}
          {#if seen.length > 0}
            <p class="small">
              A token stays in this list after its return. Anybody can send tokens to your address, so ignore those that you do not know.
            </p>
          {/if}
        </section>
        <section class="part">
          <h2>Token to return</h2>
          <div class="field">
            <label for="network">Network</label>
            <select id="network" bind:value={() => network.chain, chain => (form.chain = chain)}>
              {#each networks as { chain } (chain)}
                <option value={chain}>{chainName(chain)}</option>
              {/each}
            </select>
          </div>
          <div class="field">
            <label for="purpose">Address that received it</label>
            <select id="purpose" bind:value={form.purpose}>
              <option value="supply">Deposit address</option>
              <option value="repay">Repayment address</option>
            </select>
          </div>
          <div class="field">
            <label for="token">Token’s contract address</label>
            <input
              id="token"
              class="mono"
              autocomplete="off"
              autocapitalize="off"
              spellcheck="false"
              placeholder="0x…"
              aria-invalid={typed.problem !== ''}
              aria-describedby="token-why"
              bind:this={field}
              bind:value={form.token}
            >
            <p id="token-why" class={{ says: typed.problem }} aria-live="polite">{typed.problem}</p>
          </div>
          {#if typed.contract}
            {#key `${network.chain} ${form.purpose} ${typed.contract}`}
              <ReturnForm {c} {account} {network} purpose={form.purpose} token={typed.contract} />
            {/key}
          {/if}
        </section>
      </div>
      {const returns = $derived(activities.filter(a => a.tokenReturn))}
      {#if returns.length > 0}
        <section class="part">
          <h2>Recent returns</h2>
          <Happened rows={returns} />
        </section>
      {/if}
    {/if}
  {/snippet}
</Fresh>

<style>
h2 + .field {
  margin-top: var(--s3);
}
</style>
