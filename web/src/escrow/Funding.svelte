<script lang="ts">
// The steps that lead to the escrow's address, and then the address. The loan's terms must not change while it is shown.
import { type Coffer, toDecimal } from 'coffer-sdk'
import { type EscrowLoan, type Kit, maxCoins, minCoinSats, type Signer } from 'coffer-sdk/escrow'
import { onMount } from 'svelte'
import { hideNodeText } from '../lib/address-shown.svelte.ts'
import { exact } from '../lib/format.ts'
import { qr } from '../lib/qr.ts'
import { send, testnet } from '../lib/testnet.svelte.ts'
import { failure } from '../lib/words.ts'
import Copy from '../parts/Copy.svelte'
import Payment from '../parts/Payment.svelte'
import Confirm from './Confirm.svelte'
import { download } from './download.ts'
import { type Progress, progressOf, remember, resume, type Steps } from './progress.ts'
import Wallets from './Wallets.svelte'

const { c, loan, topUp = false }: { c: Coffer; loan: EscrowLoan; topUp?: boolean } = $props()

hideNodeText()

const bitcoin = { symbol: 'BTC', decimals: 8 }
let progress = $state.raw<Progress>({})
let steps = $state.raw<Steps>()
let failed = $state('')
let offered = $state.raw<Kit>()
let taken = $state(false)

/** The loan is read again while its address is shown, so each reading is compared with the signed collateral. */
const { amount, problem } = $derived.by((): { amount?: string | undefined; problem?: string } => {
  try {
    const missing = steps?.verified?.amountToSend(loan)
    return topUp ? {} : { amount: missing }
  } catch (error) {
    return { problem: failure(error) }
  }
})

/** Verifies and records a step. Once an address has been shown, also in another tab, the record stays as it is. */
async function advance(step: Progress) {
  const stored = progressOf(loan.account)
  const next = stored.kitSaved ? stored : { ...stored, ...progress, ...step }
  const reached = await resume(c, loan, next)
  remember(loan.account, next)
  progress = next
  steps = reached
  failed = ''
  if (reached.address) return
  // The borrower has yet to save the kit, so this call is left waiting and never returns the address.
  void reached.proven?.address(kit => new Promise(() => (offered = kit)), next.wallet)
}

async function attempt(step: Progress = {}) {
  try {
    await advance(step)
  } catch (error) {
    failed = failure(error)
    progress = { ...progress, ...progressOf(loan.account) }
    steps ??= {}
  }
}

onMount(() => void attempt())

async function prove(signer: Signer, name: string) {
  const proven = await steps?.verified?.prove(signer)
  const address = 'address' in signer ? `, address ${signer.address}` : ''
  if (proven) await advance({ proof: proven.proof, wallet: name && name + address })
}

function saveKit({ fileName, text }: Kit) {
  download(fileName, text)
  taken = true
}
</script>

{#if !steps}
  <p aria-busy="true">Checking the terms…</p>
{:else if problem || (failed && progress.kitSaved)}
  <p class="risk anywhere" role="alert">{problem || failed}</p>
  <button type="button" onclick={() => attempt()}>Check again</button>
{:else if steps.address && c.assets.btc}
  {const address = $derived(steps.address)}
  <Payment
    asset={c.assets.btc}
    {address}
    {amount}
    label="Amount, in one transfer"
    by={qr}
    invite
    faucet={testnet.confirmed ? () => send(c, 'btc', address, amount ?? '0.1') : undefined}
  />
  <p class="says">
    Compare this address with your recovery kit. <b>Do not send twice:</b> a transfer appears once it is in a block, and counts an hour
    later. Less than {exact(toDecimal(BigInt(minCoinSats), 8), bitcoin)} does not count, and is locked until block {loan.terms.exitHeight}.
  </p>
  {#if loan.coins.length > 0}
    <p class="small">Only your first transfer and the {maxCoins - 1} largest others count as collateral.</p>
  {/if}
{:else if steps.proven && offered}
  {const kit = $derived(offered)}
  <h3>Step 2 of 2: Save the recovery kit</h3>
  <p>If Coffer disappears, you need this file and your wallet’s key. It holds no secret. Keep a second copy elsewhere.</p>
  <p class="does">
    <button type="button" class={{ main: !taken }} onclick={() => saveKit(kit)}>Download the recovery kit</button>
    <button type="button" class="main" disabled={!taken} onclick={() => attempt({ kitSaved: true, kit })}>I have saved the kit</button>
  </p>
  <details ontoggle={() => (taken = true)}>
    <summary>If your browser cannot download files</summary>
    <p class="does"><Copy text={kit.text} what="Copy the kit" /></p>
    <pre class="text">{kit.text}</pre>
  </details>
{:else if steps.verified}
  <h3>Step 1 of 2: Test your wallet</h3>
  <p>Sign a test release of 0.001 BTC. Nothing is spent: the coin does not exist, and your wallet may say so.</p>
  <Wallets verb="Sign with" key={loan.terms.key} use={prove} />
{:else}
  <h3>Confirm the terms</h3>
  <Confirm {c} {loan} verify={advance} />
{/if}
{#if failed && !progress.kitSaved}
  <p class="says anywhere" role="alert">{failed}</p>
{/if}

<style>
p.does {
  margin-block: var(--s3);
}
</style>
