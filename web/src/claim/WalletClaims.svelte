<script lang="ts">
// Lists one wallet's claims, and files them one at a time.
import { toDecimal } from 'coffer-sdk'
import { payee } from 'coffer-sdk/address.ts'
import type { Wallet } from 'coffer-sdk/wallets'
import { onMount } from 'svelte'
import { bare, coins } from '../lib/format.ts'
import { failure } from '../lib/words.ts'
import Elsewhere from '../parts/Elsewhere.svelte'
import { type Claim, fileClaim, listClaims, messageFor } from './guardian.ts'

const { signing, bitcoin }: { signing: Wallet; bitcoin: string | undefined } = $props()
const titles = { account: 'Account', loan: 'Loan', 'unsigned loan': 'Loan opened without a signature' }

let claims = $state.raw<Claim[]>()
let more = $state(0)
let address = $state('')
let busy = $state(false)
let review = $state.raw<{ account: string; to: string; text: string }>()
let failed = $state.raw<{ account: string; error: unknown }>()
/** The payees of the claims that were filed on this page, by account. */
const filed = $state<Record<string, string>>({})

/** Locks the form during a step. A failure appears at the account's claim, or below the list if the account is "". */
async function attempt(account: string, step: () => Promise<void>) {
  busy = true
  failed = undefined
  await step().catch(error => (failed = { account, error }))
  busy = false
}

const load = () =>
  attempt('', async () => {
    const page = await listClaims(signing.signer, claims?.length)
    claims = [...(claims ?? []), ...(page.claims ?? [])]
    more = page.more
  })

const prepare = (account: string) =>
  attempt(account, async () => {
    review = undefined
    if (!address.trim()) throw new Error('enter the Bitcoin address that receives the payment first')
    const to = payee(address.replace(/^\s*bitcoin:/i, ''), bitcoin)
    review = { account, to, text: await messageFor(signing.signer, account, to) }
  })

function sign() {
  if (!review) return
  const { account, to, text } = review
  void attempt(account, async () => {
    await fileClaim(text, await signing.sign(text))
    filed[account] = to
    review = undefined
  })
}

onMount(load)
</script>

<section class="part">
  <h2>Your claims</h2>
  {#if claims?.length}
    <p>
      A claim is your balance less your debt in this guardian’s snapshot. It stays listed after it is paid. If the bonds do not cover all
      claims, every claim is reduced by the same fraction.
    </p>
    <div class="field">
      <label for="to">Bitcoin address that receives the payment</label>
      <input
        id="to"
        class="mono"
        autocomplete="off"
        spellcheck="false"
        readonly={busy}
        bind:value={address}
        oninput={() => (review = undefined)}
      >
    </div>
    {#each claims as { account, kind, sats }, i (i)}
      <article class="item">
        <header>
          <h3>
            {coins(toDecimal(BigInt(sats), 8), { symbol: 'BTC', decimals: 8 })}
            <small>{titles[kind]}<br><code>{account}</code></small>
          </h3>
          <button type="button" disabled={busy} onclick={() => prepare(account)}>{filed[account] ? 'File again' : 'Review claim'}</button>
        </header>
        {#if filed[account]}
          <p class="says" role="status">Filed for payment to <code>{bare(filed[account])}</code></p>
        {/if}
        {#if review?.account === account}
          <pre class="text">{review.text}</pre>
          <p><button type="button" class="main" disabled={busy} onclick={sign}>Sign and file</button></p>
          <Elsewhere />
        {/if}
        {#if failed?.account === account}
          <p class="says anywhere" role="alert">{failure(failed.error)}</p>
        {/if}
      </article>
    {/each}
  {:else if !failed}
    <p role="status">{claims ? 'This wallet controls no account or loan with a claim in this guardian’s snapshot.' : 'Loading…'}</p>
  {/if}
  {#if failed?.account === ''}
    <p class="says anywhere" role="alert">{failure(failed.error)}</p>
  {/if}
  {#if more > 0 || failed?.account === ''}
    <p><button type="button" disabled={busy} onclick={load}>{more > 0 ? `Show more (${more})` : 'Try again'}</button></p>
  {/if}
</section>

<style>
header {
  display: flex;
  flex-wrap: wrap;
  align-items: center;
  justify-content: space-between;
  gap: var(--s2);
}
small {
  display: block;
}
.item {
  padding-bottom: 0;
}
</style>
