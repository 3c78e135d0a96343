<script lang="ts">
// Which wallet signs. Coins may come from any; only the text needs one that signs texts.
import type { Coffer, Signed } from 'coffer-sdk'
import { net } from '../lib/cluster.svelte.ts'
import type { Wallet } from '../lib/types.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'

/** Whoever asked for a wallet gets it; otherwise it is the one that signs from now on. */
function take(w: Wallet) {
  const asked = wallet.asking
  wallet.asking = false
  if (typeof asked === 'function') asked(w)
  else wallet.current = w
}

let dialog: HTMLDialogElement
let address = $state('')
let scheme = $state<Signed['scheme']>()
let failed = $state<unknown>()
const phone = /Android|iPhone|iPad/.test(navigator.userAgent)

const keys = () => import('../lib/keys.ts')
const find = async (c: Coffer) => (await keys()).findWallets(c)
const found = $derived(net.client && find(net.client))
type Found = Awaited<ReturnType<typeof find>>[number]

const networks: Record<string, { name: string; schemes: Signed['scheme'][] }> = {
  bip122: { name: 'Bitcoin', schemes: ['bip322', 'bip137'] },
  eip155: { name: 'Ethereum', schemes: ['eip191'] },
  solana: { name: 'Solana', schemes: ['solana', 'solana-offchain-v1', 'solana-offchain-v0', 'solana-offchain-ledger'] },
  icp: { name: 'the Internet Computer', schemes: ['ic-ed25519', 'ic-secp256k1'] },
}
const schemeNames: Partial<Record<Signed['scheme'], string>> = {
  bip322: 'BIP-322',
  bip137: 'BIP-137 (legacy)',
  eip191: 'EIP-191 (personal_sign)',
  solana: 'Plain message',
  'solana-offchain-v1': 'Off-chain message, version 1',
  'solana-offchain-v0': 'Off-chain message, version 0',
  'solana-offchain-ledger': 'Off-chain message, Ledger format',
  'ic-ed25519': 'Ed25519',
  'ic-secp256k1': 'secp256k1',
}
/** Two of the test wallet's keys are Bitcoin's. */
const testName = (w: Wallet) => `${networks[w.signer.split(':')[0] ?? '']?.name}${/:(bc|tb|bcrt)1p/.test(w.signer) ? ', Taproot' : ''}`
const chains = $derived((net.client?.signers ?? []).filter(c => networks[c.split(':')[0] ?? '']))
let chain = $state('')
const schemes = $derived(networks[(chain || chains[0] || '').split(':')[0] ?? '']?.schemes ?? [])

$effect(() => {
  if (wallet.asking) dialog.showModal()
  else dialog.close()
})

async function connect(w: Found) {
  failed = undefined
  try {
    take(Object.assign(await w.connect(), { name: w.name }))
  } catch (error) {
    failed = error
  }
}

async function elsewhere(e: Event) {
  e.preventDefault()
  failed = undefined
  try {
    const how = scheme && schemes.includes(scheme) ? scheme : schemes[0]
    if (!how) return
    const on = chain || chains[0]
    const { paste } = await keys()
    const w = paste(
      address.includes(':') ? address : `${on}:${address.trim()}`,
      how,
      text =>
        new Promise((take, stop) => {
          wallet.elsewhere = { text, scheme: how, take, stop }
        }),
    )
    take(Object.assign(w, { name: 'External signer' }))
  } catch (error) {
    failed = error
  }
}
</script>

<dialog bind:this={dialog} onclose={() => (wallet.asking = false)} aria-labelledby="connect">
  <h2 id="connect">Connect wallet</h2>
  <p class="small">
    Connect a Bitcoin, Ethereum or Solana wallet to sign your requests. You can send funds from any wallet or exchange. Internet Identity
    and OISY cannot sign messages, so you need one of these wallets even if you hold only ICP.
  </p>
  {#if found}
    {#await found then list}
      <div class="does">
        {#each list as w, i (i)}
          <button type="button" class={{ main: i === 0 }} onclick={() => connect(w)}>{w.name}</button>
        {:else}
          <p>{phone ? 'Open this page in your wallet’s own browser.' : 'No wallet that can sign messages was found in this browser.'}</p>
        {/each}
        {#each wallet.test as w (w.signer)}
          <button type="button" onclick={() => take(w)}>Test wallet, {testName(w)}</button>
        {/each}
      </div>
    {:catch error}
      <p class="says">{failure(error)}</p>
    {/await}
  {/if}
  <details>
    <summary>Sign with a hardware wallet, a terminal or another device</summary>
    <form onsubmit={elsewhere}>
      <div class="field">
        <label for="else-chain">Network of the signing address</label>
        <select id="else-chain" bind:value={chain}>
          {#each chains as c (c)}
            <option value={c}>{networks[c.split(':')[0] ?? '']?.name}</option>
          {/each}
        </select>
      </div>
      <div class="field">
        <label for="else-address">Address</label>
        <input id="else-address" class="mono" autocomplete="off" spellcheck="false" bind:value={address}>
      </div>
      <div class="field">
        <label for="else-scheme">Signature scheme</label>
        <select id="else-scheme" bind:value={scheme}>
          {#each schemes as s (s)}
            <option value={s}>{schemeNames[s]}</option>
          {/each}
        </select>
      </div>
      <p class="does"><button type="submit" disabled={!address.trim()}>Use this address</button></p>
    </form>
  </details>
  {#if failed}
    <p class="says" role="alert">{failure(failed)}</p>
  {/if}
  <p class="does"><button type="button" onclick={() => (wallet.asking = false)}>Close</button></p>
</dialog>
