<script lang="ts">
// A guardian's claim page. It connects a wallet, and needs no node of the cluster.
import { signerOn } from 'coffer-sdk/signer.ts'
import { isBitcoin } from 'coffer-sdk/utxo.ts'
import { type Found, paste, type Wallet, walletLinks } from 'coffer-sdk/wallets'
import { bare } from '../lib/format.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'
import WalletIcon from '../parts/WalletIcon.svelte'
import { listClaims, watchSigners } from './guardian.ts'
import WalletClaims from './WalletClaims.svelte'

const networks: Record<string, string> = { bip122: 'Bitcoin', eip155: 'Ethereum', solana: 'Solana', icp: 'Internet Computer' }
const links = navigator.maxTouchPoints > 1 ? walletLinks(location.href) : []

let chains = $state.raw<string[]>([])
let found = $state.raw<Found[]>([])
let current = $state.raw<Wallet>()
let address = $state('')
let failed = $state<unknown>()

listClaims().then(
  list => (chains = list.chains),
  error => (failed = error),
)
$effect(() => watchSigners(chains, list => (found = list)))
$effect(() => current?.onChange?.(next => (current = next)))

async function connect(open: () => Wallet | Promise<Wallet>) {
  failed = undefined
  try {
    const opened = await open()
    current ??= opened // A late answer must not replace the wallet that was chosen meanwhile.
  } catch (error) {
    failed = error
  }
}

function external(e: Event) {
  e.preventDefault()
  void connect(() => {
    const w: Wallet = paste(
      signerOn(chains, address),
      undefined,
      text => new Promise((take, stop) => (wallet.elsewhere = { text, scheme: w.scheme, take, stop })),
    )
    return w
  })
}

function disconnect() {
  void current?.disconnect?.()
  current = wallet.elsewhere = undefined
}
</script>

<main class="wide">
  <h1><b class="wrap">Claim your Coffer balance</b></h1>
  <p class="lead">
    After a theft or a loss of the keys, guardians pay you in bitcoin from the operators’ bonds. For each claim, you sign a message that
    names the address to pay. Your wallet sends no transaction.
  </p>
  <section class="part">
    <h2>Your wallet</h2>
    {#if current}
      <p><code>{bare(current.signer)}</code></p>
      <p><button type="button" onclick={disconnect}>Use another wallet</button></p>
    {:else if chains.length > 0}
      <p>Use the wallet that controls your account or loan. If you opened a loan without signing, use its collateral return address.</p>
      <p class="does">
        {#each found as f (f)}
          <button type="button" onclick={() => connect(f.connect)}>
            <WalletIcon icon={f.icon} />{`${f.name} (${networks[f.chain.split(':')[0] ?? '']})`}
          </button>
        {:else}
          No wallet was found in this browser.
        {/each}
        {#each links as { name, url } (name)}
          <a class="button" href={url} rel="noreferrer">Open in {name}</a>
        {/each}
      </p>
      {#if found.some(f => f.chain.startsWith('icp:'))}
        <p class="small anywhere">
          Internet Identity reaches only the accounts that you opened at {location.origin}. For others, use a wallet that you linked, or ask
          the owner of the original website to serve this page there.
        </p>
      {/if}
      <form onsubmit={external}>
        <div class="field">
          <label for="signer">Or enter its address, and sign on another device</label>
          <input id="signer" class="mono" required autocomplete="off" spellcheck="false" bind:value={address}>
        </div>
        <p class="does"><button type="submit">Find claims</button></p>
      </form>
    {/if}
    {#if failed}
      <p class="says anywhere" role="alert">{failure(failed)}</p>
    {/if}
  </section>
  {#if current}
    {#key current}
      <WalletClaims signing={current} bitcoin={chains.find(isBitcoin)} />
    {/key}
  {/if}
</main>

<style>
main {
  max-width: 46rem;
  padding-block: var(--s5);
}
main :global(:is(.part, .item, form) > * + *) {
  margin-top: var(--s3);
}
</style>
