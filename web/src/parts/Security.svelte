<script lang="ts">
// An account's controllers and payout list. Each change is a request that one of its wallets signs.
import type { Ask } from 'coffer-sdk'
import { chainsOfAddress, utxoOf } from 'coffer-sdk/utxo.ts'
import { net } from '../lib/cluster.svelte.ts'
import { discard, draft } from '../lib/draft.svelte.ts'
import { bare, short, when } from '../lib/format.ts'
import { livePayee } from '../lib/payee.svelte.ts'
import type { Schemas, Wallet } from '../lib/types.ts'
import { sign, wallet } from '../lib/wallet.svelte.ts'
import { chainName, failure } from '../lib/words.ts'
import Address from './Address.svelte'

const { account, own }: { account: Schemas['Account']; own: boolean } = $props()

const chains = $derived([...new Map(Object.values(net.client?.assets ?? {}).map(a => [a.caip2, a.chain]))])
const list = $derived(account.payoutList)
const signer = $derived(wallet.current?.signer ?? '')
const name = $derived(`payout list/${account.id}`)
const form = $derived(draft(name, { chosen: '', to: '' }))
/** The prefixes by which an address's chain can be recognized. */
const begins: Record<string, RegExp> = {
  eth: /^(0x|ethereum:|eip155:)/i,
  sol: /^solana:/i,
  icp: /^(icp:|\w{5}-)/i,
}
/** A CAIP-10 ID or a payment link can name one of several EVM networks. */
const named = $derived(/^(?:eip155:|ethereum:[^@]*@)(\d+)/i.exec(form.to.trim())?.[1])
function fits([caip2, name]: [string, string]): boolean {
  const [text, utxo] = [form.to.trim(), utxoOf(caip2)]
  if (!utxo) return begins[name]?.test(text) === true
  const linked = [caip2, utxo.linkScheme].some(prefix => text.toLowerCase().startsWith(`${prefix}:`))
  return linked || chainsOfAddress(text).some(chain => chain.name === name)
}
const looks = $derived((chains.find(([caip2]) => caip2 === `eip155:${named}`) ?? chains.find(fits))?.[0])
const chain = $derived(form.chosen || looks || chains[0]?.[0] || '')
const asset = $derived.by(() => {
  const onChain = Object.values(net.client?.assets ?? {}).filter(a => a.caip2 === chain)
  return onChain.find(a => !a.token) ?? onChain[0]
})
const payee = livePayee(() => ({ text: form.to, asset }))
let failed = $state<unknown>()

const on = (caip10: string) => {
  const name = chains.find(([caip2]) => caip10.startsWith(`${caip2}:`))?.[1]
  return `${short(bare(caip10))}${name ? ` on ${chainName(name)}` : ''}`
}

function ask(ask: Ask, says: string, also?: Wallet) {
  sign({ ask: { ...ask, account: account.id }, says, next: () => '#/account', ...(also && { also }) })
}

function link() {
  failed = undefined
  wallet.asking = w => {
    if (account.controllers.includes(w.signer)) failed = `The wallet ${short(bare(w.signer))} is already linked to this account`
    else ask({ action: 'Link wallet', signer, newWallet: w.signer }, `link the wallet ${short(bare(w.signer))} to this account`, w)
  }
}

function add(e: Event) {
  e.preventDefault()
  const [to, submitted] = [payee.address, name]
  if (!to) return
  sign({
    ask: { action: 'Add payout address', signer, account: account.id, to },
    says: `add ${on(to)} to the payout list, after a delay`,
    next() {
      discard(submitted)
      return '#/account'
    },
  })
}
</script>

<h3>Linked wallets</h3>
<table>
  <tbody>
    {#each account.controllers as w (w)}
      <tr>
        <th><code title={w}>{short(bare(w))}</code></th>
        <td class="n">
          {#if own && account.controllers.length > 1}
            <button
              type="button"
              aria-label="Remove {short(bare(w))}"
              onclick={() => ask({ action: 'Unlink wallet', signer, wallet: w }, `unlink the wallet ${short(bare(w))} from this account`)}
            >
              Remove
            </button>
          {/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>
{#if own}
  <p class="does"><button type="button" onclick={link}>Link another wallet</button></p>
  {#if failed}
    <p class="says" role="alert">{failure(failed)}</p>
  {/if}
{/if}
<h3>Payout list</h3>
<p>
  {list?.required ? 'Payouts can go only to the listed addresses' : 'Payouts can go to any address that you sign for'}{list?.ends
    ? ` until ${when(list.ends)}, when the payout list is turned off`
    : ''}.
  {#if !list?.required}
    <span class="small"
      >With the payout list on, a new address becomes active only after a delay (one day by default). This gives you time to react if your
      wallet is stolen.</span
    >
  {/if}
</p>
{#if list && list.addresses.length > 0}
  <table>
    <tbody>
      {#each list.addresses as a (a.to)}
        <tr>
          <th>
            <code title={a.to}>{on(a.to)}</code>
            {#if a.pending}
              <small>active from {when(a.from)}</small>
            {/if}
          </th>
          <td class="n">
            {#if own}
              <button
                type="button"
                aria-label="Remove {on(a.to)}"
                onclick={() => ask({ action: 'Remove payout address', signer, to: a.to }, `remove ${on(a.to)} from the payout list`)}
              >
                Remove
              </button>
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
{/if}
{#if own}
  <form onsubmit={add}>
    <Address
      label="Add an address to the payout list"
      bind:value={form.to}
      {payee}
      note={payee.address ? '' : 'Enter an address to add it.'}
    />
    <div class="field">
      <label for="payee-chain">Network</label>
      <select id="payee-chain" bind:value={() => chain, c => (form.chosen = c)}>
        {#each chains as [caip2, name] (caip2)}
          <option value={caip2}>{chainName(name)}</option>
        {/each}
      </select>
    </div>
    <p class="does">
      <button type="submit" disabled={!payee.address}>Add</button>
      <button
        type="button"
        onclick={() =>
          list?.required
            ? ask({ action: 'Require payout list', signer, on: false }, 'turn off the payout list, after a delay')
            : ask({ action: 'Require payout list', signer, on: true }, 'allow payouts to listed addresses only')}
      >
        {list?.required ? 'Turn payout list off' : 'Turn payout list on'}
      </button>
    </p>
  </form>
{/if}
