<script lang="ts">
// Lets the borrower choose the wallet that holds the escrow's key, and passes it to `use`. It also exchanges PSBTs with an outside wallet.
import { type EscrowSigner, keySigner, pastedKey, psbtSigner, type Signer } from 'coffer-sdk/escrow'
import { isBitcoin } from 'coffer-sdk/utxo.ts'
import { type Found, watchWallets } from 'coffer-sdk/wallets'
import { net } from '../lib/cluster.svelte.ts'
import { iconOf } from '../lib/connection.ts'
import { store, stored } from '../lib/storage.ts'
import { testnet } from '../lib/testnet.svelte.ts'
import { failure } from '../lib/words.ts'
import Copy from '../parts/Copy.svelte'
import WalletIcon from '../parts/WalletIcon.svelte'
import { download } from './download.ts'

interface Props {
  /** The words before a wallet's name on its button. */
  verb: string
  /** The escrow's key. Without it, the user enters that of an outside wallet. */
  key?: string
  use(signer: Signer, name: string): unknown
}
const { verb, key, use }: Props = $props()

const id = $props.id()
let found = $state.raw<Found[]>([])
let failed = $state('')
let asking = $state('')
let outside = $state(false)
let entered = $state('')
let exchange = $state.raw<{ psbt: string; answer(signed: string | Uint8Array): void }>()
$effect(() => net.client && watchWallets(net.client, all => (found = all.filter(f => isBitcoin(f.chain)))))

async function run(name: string, signer: () => Signer | Promise<Signer>) {
  asking = name
  try {
    await use(await signer(), name)
    failed = ''
  } catch (error) {
    failed = failure(error)
  }
  asking = ''
}

function choose(name: string, signer: () => Signer | Promise<Signer>) {
  outside = false
  exchange = undefined
  failed = ''
  void run(name, signer)
}

async function installed(f: Found): Promise<EscrowSigner> {
  const signer = await (await f.connect()).escrowSigner?.()
  if (!signer) throw new Error(`${f.name} cannot sign for an escrow`)
  return signer
}

/** A key for test coins, which this browser keeps. */
function testKey(): Signer {
  const bytes = stored<number[]>('coffer.escrowTestKey') ?? [...crypto.getRandomValues(new Uint8Array(32))]
  store('coffer.escrowTestKey', bytes)
  return keySigner(Uint8Array.from(bytes))
}

/** Offers the PSBT until a signed one is accepted. */
async function useFiles(publicKey: string) {
  let answered = false
  const show = (psbt: string) => new Promise<string | Uint8Array>(answer => (exchange = { psbt, answer })).finally(() => (answered = true))
  await run('', () => psbtSigner(publicKey, show))
  exchange = undefined
  if (failed && answered) await useFiles(publicKey)
}

function useEntered() {
  try {
    void useFiles(pastedKey(entered))
  } catch (error) {
    failed = failure(error)
  }
}

function openOutside() {
  failed = ''
  outside = true
  if (key) void useFiles(key)
}

async function upload(input: HTMLInputElement) {
  const file = input.files?.[0]
  if (file) exchange?.answer(new Uint8Array(await file.arrayBuffer()))
  input.value = ''
}

/** For an existing loan, signing is the page's next step. An outside wallet's form has its own button. */
const leads = $derived(key !== undefined && !outside)
</script>

<p class="does">
  {#each found as f, i (f.name)}
    <button type="button" class={{ main: leads && i === 0 }} onclick={() => choose(f.name, () => installed(f))}>
      <WalletIcon icon={iconOf(f)} />{verb} {f.name}
    </button>
  {/each}
  {#if testnet.confirmed}
    <button type="button" onclick={() => choose('the test key', testKey)}>{verb} a test key</button>
  {/if}
  <button type="button" class={{ main: leads && found.length === 0 }} aria-expanded={outside} onclick={openOutside}>
    {verb} another wallet
  </button>
</p>
{#if asking}
  <p class="says" role="status">Confirm in {asking}.</p>
{/if}
{#if exchange}
  {const psbt = $derived(exchange.psbt)}
  <p>Sign this PSBT in your wallet. In Bitcoin Core, pass it to <code>walletprocesspsbt</code> or <code>descriptorprocesspsbt</code>.</p>
  <p class="does">
    <button
      type="button"
      onclick={() =>
        download(
          'coffer-escrow.psbt',
          Uint8Array.from(atob(psbt), c => c.charCodeAt(0)),
        )}
    >
      Download PSBT
    </button>
    <Copy text={psbt} what="Copy PSBT" />
  </p>
  <details>
    <summary>Show the PSBT as text</summary>
    <code data-psbt>{psbt}</code>
  </details>
  <label for="{id}-file">Signed PSBT file</label>
  <input id="{id}-file" type="file" onchange={e => upload(e.currentTarget)}>
  <label for="{id}-text">Or paste the signed PSBT</label>
  <input id="{id}-text" class="mono" autocomplete="off" spellcheck="false" bind:value={entered}>
  <p class="does"><button type="button" class="main" onclick={() => exchange?.answer(entered)}>Submit the signature</button></p>
{:else if outside && !key}
  <label for="{id}-key">Public key</label>
  <input id="{id}-key" class="mono" autocomplete="off" spellcheck="false" aria-describedby="{id}-hint" bind:value={entered}>
  <p id="{id}-hint" class="small">
    Enter the untweaked public key as 66 hex digits, and <b>never a private key</b>. The wallet must sign Taproot scripts in a PSBT, as
    Bitcoin Core 26 does. Sparrow, Ledger and Coldcard are not supported.
  </p>
  <p class="does"><button type="button" class="main" onclick={useEntered}>Use this key</button></p>
{/if}
{#if failed}
  <p class="says anywhere" role="alert">{failed}</p>
{/if}

<style>
.does,
label {
  margin-top: var(--s2);
}
.does {
  margin-bottom: var(--s2);
}
input[type="file"] {
  padding-block: var(--s2);
}
</style>
