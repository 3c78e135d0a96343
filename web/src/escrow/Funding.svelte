<script lang="ts">
// The three steps that lead to the escrow's address, and then the address. The loan's terms must not change while it is shown.
import { type Coffer, toDecimal } from 'coffer-sdk'
import { type EscrowLoan, type Expected, type Kit, maxCoins, minCoinSats, type Signer, verifyEscrow } from 'coffer-sdk/escrow'
import { onMount } from 'svelte'
import { exact } from '../lib/format.ts'
import { groups } from '../lib/groups.ts'
import { qr } from '../lib/qr.ts'
import { send, testnet } from '../lib/testnet.svelte.ts'
import { failure } from '../lib/words.ts'
import Copy from '../parts/Copy.svelte'
import Qr from '../parts/Qr.svelte'
import Confirm from './Confirm.svelte'
import { download } from './download.ts'
import { type Progress, progressOf, remember, resume, type Steps } from './progress.ts'
import Wallets from './Wallets.svelte'

/** `amount` is what the loan still needs. A top-up has none. */
const { c, loan, opened, amount }: { c: Coffer; loan: EscrowLoan; opened: string; amount?: string | undefined } = $props()

const bitcoin = { symbol: 'BTC', decimals: 8 }
let steps = $state.raw<Steps>()
let failed = $state('')
let offered = $state.raw<{ kit: Kit; confirm(saved: true): void }>()
let taken = $state(false)
let sent = $state('')

const note = (change: Progress) => remember(loan.account, { ...progressOf(loan.account), ...change })

onMount(async () => {
  try {
    steps = await resume(c, loan, progressOf(loan.account))
  } catch (error) {
    failed = failure(error)
    steps = {}
  }
  void offerKit()
})

async function verify(expected: Expected) {
  failed = ''
  steps = { verified: await verifyEscrow(c, loan, expected) }
  remember(loan.account, expected)
}

async function prove(signer: Signer) {
  const verified = steps?.verified
  if (!verified) return
  const proven = await verified.prove(signer)
  steps = { verified, proven }
  note({ proof: proven.proof, kitSaved: false })
  void offerKit()
}

async function offerKit() {
  if (!steps?.proven || steps.address) return
  const address = await steps.proven.address(kit => new Promise(confirm => (offered = { kit, confirm })))
  steps = { ...steps, address }
  note({ kitSaved: true })
}

function saveKit({ fileName, text }: Kit) {
  download(fileName, text)
  taken = true
}

async function faucet(address: string) {
  sent = 'Sending test coins.'
  sent = await send(c, 'btc', address, amount ?? '0.1').then(() => 'Sent. The transfer appears here once it is in a block.', failure)
}
</script>

{#if !steps}
  <p aria-busy="true">Checking the terms…</p>
{:else if steps.address}
  {const address = $derived(steps.address)}
  <div class="slip">
    <Qr text="bitcoin:{address}{amount ? `?amount=${amount}` : ''}" by={qr} />
    <dl>
      {#if amount}
        <dt>Amount, in one transfer</dt>
        <dd class="big anywhere">{exact(amount, bitcoin)}</dd>
      {/if}
      <dt>Send to the escrow’s address on Bitcoin</dt>
      <dd class="address" data-address={address}>
        {#each groups(address) as part, i (i)}
          <span>{part}</span>
        {/each}
      </dd>
      <dd class="does">
        <Copy main={!testnet.token} text={address} what="Copy address" />
        {#if amount}
          <Copy text={amount} what="Copy amount" />
        {/if}
        {#if testnet.token}
          <button type="button" class="main" onclick={() => faucet(address)}>Send test coins</button>
        {/if}
      </dd>
    </dl>
  </div>
  <p class="small" aria-live="polite">{sent}</p>
  <p class="says">
    Your transfer appears here once it is in a block, and counts about an hour later. <b>Do not send it twice.</b> A transfer of less than
    {exact(toDecimal(BigInt(minCoinSats), 8), bitcoin)} does not count, and is locked until block {loan.terms.exitHeight}.
  </p>
  <p class="small">
    Your first transfer and the {maxCoins - 1} largest others count as collateral, less the network fee of a liquidation. Check that the
    address is the one in your recovery kit.
  </p>
{:else if steps.proven && offered}
  {const { kit, confirm } = $derived(offered)}
  <h3>Step 3 of 3: Save the recovery kit</h3>
  <p>
    Your wallet has signed correctly. If Coffer disappears, you need this file and your wallet to recover your bitcoin. The file holds no
    secret. Keep a copy in another place until the escrow is empty.
  </p>
  <p class="does">
    <button type="button" class={{ main: !taken }} onclick={() => saveKit(kit)}>Download the recovery kit</button>
    <button type="button" class="main" disabled={!taken} onclick={() => confirm(true)}>I have saved the kit</button>
  </p>
  <details ontoggle={() => (taken = true)}>
    <summary>If your browser cannot download files</summary>
    <p class="does"><Copy text={kit.text} what="Copy the kit" /></p>
    <pre class="text">{kit.text}</pre>
  </details>
{:else if steps.verified}
  <h3>Step 2 of 3: Test your wallet</h3>
  <p>
    The terms match. Now your wallet must prove that it can sign the release of your bitcoin. It signs a transaction for a coin of 0.001 BTC
    that does not exist, so nothing is spent. It may warn you that it does not know the coin.
  </p>
  <Wallets verb="Sign with" key={loan.terms.key} use={prove} />
{:else}
  <h3>Step 1 of 3: Confirm the terms</h3>
  <p>The address appears after you have confirmed the terms, tested your wallet and saved the recovery kit.</p>
  {#if failed}
    <p class="says anywhere" role="alert">{failed}</p>
  {/if}
  <Confirm {c} {loan} {opened} {verify} />
{/if}

<style>
p.does {
  margin-block: var(--s3);
}
</style>
