<script lang="ts">
// The wallet dialog: it connects the wallet that signs, a wallet that only sends, or one that a page asked for.
import { isFurtherNetwork } from 'coffer-sdk/networks.ts'
import { utxoChains } from 'coffer-sdk/utxo.ts'
import type { Found } from 'coffer-sdk/wallets'
import { net } from '../lib/cluster.svelte.ts'
import { adopt, chainOf, disconnect, external, iconOf, named, type Role, restore } from '../lib/connection.ts'
import { isMobile } from '../lib/device.ts'
import { draft } from '../lib/draft.svelte.ts'
import { bare, short } from '../lib/format.ts'
import { route } from '../lib/route.svelte.ts'
import type { Wallet } from '../lib/types.ts'
import { isOn, wallet } from '../lib/wallet.svelte.ts'
import { chainName, failure } from '../lib/words.ts'
import WalletIcon from './WalletIcon.svelte'

let dialog: HTMLDialogElement
let address = $state('')
let failed = $state<unknown>()
/** The wallet whose answer the dialog is waiting for. */
let connecting = $state.raw<Found>()
let found = $state.raw<Found[]>([])
let keys = $state.raw<typeof import('../lib/keys.ts')>()
let unloaded = $state(false)
const phone = isMobile()

import('../lib/keys.ts').then(
  loaded => (keys = loaded),
  () => (unloaded = true),
)
$effect(() => {
  if (!net.client) return
  restore([])
  return keys?.watchWallets(net.client, list => {
    found = list
    restore(list)
  })
})

/** The chain on which a wallet is wanted only for sending. */
const sendOn = $derived(typeof wallet.asking === 'object' ? wallet.asking.chain : undefined)
const offered = $derived(found.filter(f => !sendOn || isOn(sendOn, f.chain)))
const connected = $derived(
  [['signer', wallet.current] as const, ...Object.entries(wallet.senders)].flatMap(([role, w]) => (w ? [{ role, w }] : [])),
)
const links = $derived.by(() => {
  void [route.page, route.id]
  return phone ? (keys?.walletLinks(location.href, sendOn) ?? []) : []
})

const networks: Record<string, string> = { bip122: 'Bitcoin', eip155: 'Ethereum', solana: 'Solana', icp: 'the Internet Computer' }
/** Two of the test wallet's keys are Bitcoin's. */
const testName = (w: Wallet) => `${networks[w.signer.split(':')[0] ?? '']}${/:(bc|tb|bcrt)1p/.test(w.signer) ? ', Taproot' : ''}`
const networkName = (chain: string) => networks[chain.split(':')[0] ?? ''] ?? chain
const title = (chain: string) => networkName(chain).replace(/^the /, '')
const listedAs = (chain: string) => Object.values(net.client?.assets ?? {}).find(a => a.caip2 === chain)?.chain
/** A further EVM network is no choice beside Ethereum, because the same address would open a second account there. */
const chains = $derived(
  (net.client?.signers ?? []).filter(
    (c, i, all) => networks[c.split(':')[0] ?? ''] && !(isFurtherNetwork(listedAs(c) ?? 'eth') && all.findIndex(id => isOn(c, id)) < i),
  ),
)
/** The listed coins whose holders have no wallet to connect. */
const unsignable = $derived(utxoChains.filter(({ name, canSign }) => !canSign && net.client?.assets[name]?.chain === name))
let chain = $derived(chains[0] ?? '')

$effect(() => {
  failed = undefined
  connecting = undefined
  if (wallet.asking) dialog.showModal()
  else dialog.close()
})

/** The event comes late, so the dialog may be open again for another request. */
function closed() {
  if (!dialog.open) wallet.asking = false
}

/** Passes the wallet to the callback that asked for it, or else gives it its role. */
function take(w: Wallet) {
  const asked = wallet.asking
  if (sendOn && !w.send) {
    failed = `${w.name} cannot send from this page. Choose another wallet, or close this dialog and copy the address`
    return
  }
  if (typeof asked === 'function') asked(w)
  else adopt(sendOn ? chainOf(w) : 'signer', w)
  wallet.asking = false
}

async function connect(f: Found) {
  failed = undefined
  connecting = f
  // A late answer is dropped if the dialog was closed or another wallet was chosen, because it could take the wrong role.
  try {
    const w = named(await f.connect(), f)
    if (connecting === f) take(w)
  } catch (error) {
    if (connecting === f) failed = error
  }
  if (connecting === f) connecting = undefined
}

async function end(role: Role) {
  failed = undefined
  await disconnect(role).catch(() => {
    failed = 'This page has forgotten the wallet, but the wallet may still list it as connected. You can remove it there'
  })
}

function borrowAgainst(asset: string) {
  const form = draft('borrow', { give: '', send: '', want: '' })
  // The amounts in the form were meant for another asset.
  if (form.give !== asset) Object.assign(form, { give: asset, send: '', want: '' })
  wallet.asking = false
}

async function elsewhere(e: Event) {
  e.preventDefault()
  failed = undefined
  try {
    take(await external(address.includes(':') ? address : `${chain}:${address.trim()}`))
  } catch (error) {
    failed = error
  }
}
</script>

<dialog bind:this={dialog} onclose={closed} aria-labelledby="connect">
  <h2 id="connect">{sendOn ? `Send from a wallet on ${chainName(listedAs(sendOn) ?? '')}` : 'Connect wallet'}</h2>
  <p class="small">
    {sendOn
      ? 'This wallet only sends coins. The wallet that signs your requests does not change.'
      : 'This wallet signs your requests and controls your account. You can send coins from it, from another wallet or from an exchange.'}
  </p>
  {#if wallet.asking === true}
    {#each connected as { role, w } (role)}
      <p class="connected">
        <span>
          <WalletIcon icon={w.icon} /><b>{w.name}</b>
          <code>{short(bare(w.signer))}</code>
          <small>{role === 'signer' ? 'Signs your requests' : 'Only sends'} · {title(chainOf(w))}</small>
        </span>
        <button type="button" aria-label="Disconnect {w.name} on {networkName(chainOf(w))}" onclick={() => end(role)}>Disconnect</button>
      </p>
    {/each}
  {/if}
  {#each new Set(offered.map(f => f.chain)) as on (on)}
    <fieldset>
      <legend>{title(on)}</legend>
      <div class="does">
        {#each offered.filter(f => f.chain === on) as f, i (i)}
          <button type="button" onclick={() => connect(f)}><WalletIcon icon={iconOf(f)} />{f.name}</button>
        {/each}
      </div>
      {#each offered.filter(f => f.chain === on && f.notice) as f (f.name)}
        <p class="small">{f.notice}</p>
      {/each}
    </fieldset>
  {:else}
    {#if unloaded}
      <p class="says">The code that connects wallets did not load. Reload the page.</p>
    {:else}
      <p>No wallet was found in this browser.{phone ? '' : ' Install or unlock one, and it appears here.'}</p>
    {/if}
  {/each}
  {#if connecting}
    <p class="says" role="status">Confirm the connection in {connecting.name}.</p>
  {/if}
  {#if failed}
    <p class="says anywhere" role="alert">{failure(failed)}</p>
  {/if}
  {#if wallet.asking === true && !wallet.current}
    {#each unsignable as { name, title, symbol } (name)}
      <p class="small">
        {title} wallets cannot sign requests. To supply {symbol}, connect a wallet of another chain. To borrow against it, you need none:
        <a href="#/" onclick={() => borrowAgainst(name)}>open an unsigned loan</a>.
      </p>
    {/each}
  {/if}
  {#if links.length > 0}
    <fieldset>
      <legend>Open this page in a wallet’s browser</legend>
      <div class="does">
        {#each links as { name, url } (name)}
          <a class="button" href={url} rel="noreferrer">{name}</a>
        {/each}
      </div>
    </fieldset>
  {/if}
  {#if !sendOn && wallet.test.length > 0}
    <fieldset>
      <legend>Testnet</legend>
      <div class="does">
        {#each wallet.test as w (w.signer)}
          <button type="button" onclick={() => take(w)}>Test wallet, {testName(w)}</button>
        {/each}
      </div>
    </fieldset>
  {/if}
  <details hidden={sendOn !== undefined}>
    <summary>Sign with a hardware wallet, a terminal or another device</summary>
    <form onsubmit={elsewhere}>
      <div class="field">
        <label for="else-chain">Network of the signing address</label>
        <select id="else-chain" bind:value={chain}>
          {#each chains as c (c)}
            <option value={c}>{title(c)}</option>
          {/each}
        </select>
      </div>
      <div class="field">
        <label for="else-address">Address</label>
        <input id="else-address" class="mono" autocomplete="off" spellcheck="false" bind:value={address}>
      </div>
      <p class="does"><button type="submit" disabled={!address.trim()}>Use this address</button></p>
      <p class="small" role="status">{address.trim() ? '' : 'Enter the address first.'}</p>
    </form>
  </details>
  <p class="does"><button type="button" onclick={() => (wallet.asking = false)}>Close</button></p>
</dialog>

<style>
fieldset {
  min-width: 0;
  padding: 0;
  border: 0;
}
legend {
  padding: 0;
  margin-bottom: var(--s1);
  font-weight: 700;
}
.connected {
  display: flex;
  flex-wrap: wrap;
  align-items: center;
  justify-content: space-between;
  gap: var(--s2);
  padding: var(--s2) var(--s3);
  background: var(--field);
}
.connected small {
  display: block;
}
</style>
