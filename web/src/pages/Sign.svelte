<script lang="ts">
// The signing page: the whole message, its preview, and the button that signs it.
import { type Ask, type Coffer, CofferError, type Prepared, pools, preview, type Signed, submit } from 'coffer-sdk'
import { untrack } from 'svelte'
import { net } from '../lib/cluster.svelte.ts'
import { bare, coins, short, span, when } from '../lib/format.ts'
import { type LoanRisk, needsConsent, riskOf } from '../lib/loan-risk.ts'
import { type Quote, quote } from '../lib/quote.ts'
import type { Wallet } from '../lib/types.ts'
import { signing, wallet, walletOf } from '../lib/wallet.svelte.ts'
import { failure, fromNode, rejection } from '../lib/words.ts'
import Elsewhere from '../parts/Elsewhere.svelte'
import Outcome from '../parts/Outcome.svelte'
import RiskConsent from '../parts/RiskConsent.svelte'

const asked = signing.asked
let quoted = $state.raw<Quote>()
const prepared = $derived(quoted?.prepared)
let checked = $state(0)
/** Why there is no message to sign. */
let failed = $state.raw<unknown>()
/** The error for the signed message. It is shown until the next one is signed. */
let refused = $state.raw<unknown>()
/** The warning that an earlier request was or may have been executed. The SDK gives it only once. */
let over = $state.raw<CofferError>()
/** A signed message whose result is not known. Sending it again spares the user a second signature. */
let unanswered = $state.raw<{ p: Prepared; signed: Signed }>()
/** An earlier attempt waits for an unused nonce, so the displayed message is a Cancel that uses it. */
let fillsGap = $state(false)
const signer = $derived(asked && walletOf(asked.ask.signer))
const external = $derived(Boolean(signer?.external || asked?.also?.external))
let since = $state(0)
let step = $state<'' | 'renewing' | 'wallet' | 'sending'>('')
const code = $derived(prepared?.preview.code)
const doubt = $derived(prepared?.preview.payeeDoubt)
/** The user confirmed that they control a doubtful payee. */
let consents = $state(false)
/** A maximum fee above 5% of the amount, which the user must accept. */
const highFee = $derived.by(() => {
  const command = prepared?.command
  if (!quoted?.costly || !command || !('maxFee' in command)) return undefined
  const asset = net.client?.assets[command.pool]
  return asset ? coins(command.maxFee, asset, 'up') : command.maxFee
})
/** The fee that the user accepted. A new message with another fee needs a new acceptance. */
let acceptedFee = $state('')
const risk = $derived(riskOf(quoted))
let acceptedRisk = $state.raw<LoanRisk>()

const checkEveryMillis = 8000
/** The pause between two checks, and time for a slow node to answer. */
const freshMillis = 20_000

/** Why the message cannot be signed now. */
const why = $derived.by(() => {
  if (over) return 'Signing again could execute the request twice.'
  if (unanswered) return ''
  if (failed) return 'The request could not be checked. Trying again shortly.'
  if (code && code !== 'OK') return 'The request would be rejected now. It is checked again every few seconds.'
  if (!code || net.now - checked > freshMillis) return 'Checking the request with a node…'
  if (needsConsent(risk, acceptedRisk)) return 'Accept the risk to continue.'
  if (highFee && acceptedFee !== highFee) return 'Accept the network fee to continue.'
  return doubt && !consents ? 'Confirm that you control the address to continue.' : ''
})

/** A message with less time left is replaced by a new one, because signing takes a while. */
const enough = 2 * 60_000

/** Aborting it frees the nonce of the displayed message, and ends a payment's submission, when it is replaced or the page is left. */
let shown = new AbortController()

const says = (error: unknown, code: string): error is CofferError => error instanceof CofferError && error.code === code

async function renew(c: Coffer, ask: Ask): Promise<Quote> {
  checked = 0 // The old message gives up its nonce, so it must not be signed any more.
  shown.abort()
  shown = new AbortController()
  const { signal } = shown
  try {
    const own = await quote(c, { ...ask, externalSigner: external }, signal)
    fillsGap = false
    return own
  } catch (error) {
    if (!says(error, 'BAD_NONCE')) throw error
    const cancel = await quote(
      c,
      { action: 'Cancel', signer: ask.signer, ...(ask.account && { account: ask.account }), externalSigner: external },
      signal,
    )
    fillsGap = true
    return cancel
  }
}

// Only a message that would be accepted now may be signed. It is previewed repeatedly, and kept while that holds.
let checking = false
let left = false
/** The displayed message was rejected or used, so the next check replaces it. */
let spent = false
async function check() {
  if (!asked || !net.client || step || over || unanswered || checking) return
  const before = since
  checking = true
  try {
    let now =
      quoted && !spent && code === 'OK' && Number(quoted.prepared.command.expires) - Date.now() > enough
        ? { ...quoted, prepared: await preview(net.client, quoted.prepared), pools: await pools(net.client) }
        : undefined
    if (left || since !== before) return
    if (now?.prepared.preview.code !== 'OK') now = await renew(net.client, asked.ask)
    quoted = now
    spent = false
    checked = Date.now()
    failed = undefined
  } catch (error) {
    if ((error as Error).name === 'AbortError') return
    failed = error
    if (says(error, 'ALREADY_DONE')) over = error
  } finally {
    checking = false
  }
}
$effect(() => {
  if (!net.client) return
  untrack(check)
  const again = setInterval(check, checkEveryMillis)
  return () => {
    left = true
    clearInterval(again)
    shown.abort()
  }
})

async function send(c: Coffer, p: Prepared, signed: Signed) {
  step = 'sending'
  refused = undefined
  unanswered = undefined
  try {
    // A payment that outlived the page would make the user's repetition look concurrent. A repayment must not be dropped.
    const isPayment = ['Borrow', 'Withdraw', 'Return token', 'Open loan', 'Open escrow'].includes(p.command.action)
    return await submit(c, p, signed, { allowDoubtfulPayee: consents, ...(isPayment && { signal: shown.signal }) })
  } catch (error) {
    if (error instanceof CofferError && error.retryable && error.code !== 'BAD_NONCE') unanswered = { p, signed }
    else spent = true
    throw error
  }
}

/** After a bad signature, an external signer is asked again for the same message. */
async function signAndSubmit(c: Coffer, p: Prepared, w: Wallet) {
  for (;;) {
    step = 'wallet'
    const signed = await w.sign(p.text)
    if (asked?.also) Object.assign(signed, { coSignature: await asked.also.sign(p.text) })
    try {
      return await send(c, p, signed)
    } catch (error) {
      if (!external || left || !says(error, 'BAD_SIGNATURE')) throw error
      refused = error
    }
  }
}

async function go() {
  const [c, w] = [net.client, signer]
  if (!c || !quoted || !w || !asked) return
  refused = undefined
  try {
    since = Date.now()
    // The time for signing starts now, however long the review took.
    if (external && !unanswered) {
      step = 'renewing'
      quoted = await renew(c, asked.ask)
      checked = Date.now()
      step = ''
      if (why || left) return
    }
    const p = unanswered?.p ?? quoted.prepared
    const done = await (unanswered ? send(c, p, unanswered.signed) : signAndSubmit(c, p, w))
    if (!fillsGap) {
      signing.asked = undefined
      location.replace(asked.next(p, done.outflow))
      return
    }
    spent = true
  } catch (error) {
    refused = error
    if (says(error, 'ALREADY_DONE')) over = error
  }
  step = ''
  if (spent) await check()
}
</script>

<svelte:head><title>Sign · Coffer</title></svelte:head>

{#if !asked}
  <h1>There is <b>nothing to sign</b>.</h1>
  <section class="part">
    <p>The request was already submitted, or the page was reloaded. Check your account before you start again.</p>
    <div class="does ways">
      {#if history.length > 1}
        <button type="button" class="main" onclick={() => history.back()}>Back</button>
      {/if}
      <a class="button" href="#/account">Go to your account</a>
    </div>
  </section>
{:else}
  <h1 class="long">Review and sign: <b class="wrap">{asked.says}</b>.</h1>
  <div class="two even review">
    <section class="part">
      {#if fillsGap}
        <p class="says" role="status">
          A node gave your earlier attempt a nonce that is not due yet. Sign this Cancel message first, which moves no coins. Your request
          follows.
        </p>
      {:else if quoted && code === 'OK'}
        <Outcome quote={quoted} addresses />
        {#if risk}
          <RiskConsent {risk} bind:accepted={acceptedRisk} />
        {/if}
      {/if}
      <p class="small ways">
        Signer: {signer?.name ?? 'not connected'}{asked.also ? `, and then ${asked.also.name} (${short(bare(asked.also.signer))})` : ''}.
      </p>
      {#if refused}
        <p class="says anywhere" role="alert">{failure(refused)}</p>
      {/if}
      {#if failed}
        <p class="says" role="alert">{failure(failed)}</p>
      {:else if prepared && code !== 'OK'}
        <p class="says" role="alert">
          {rejection(prepared)}
        </p>
      {/if}
      {#if prepared?.preview.payeeNotice}
        <p class="small">{fromNode(prepared.preview.payeeNotice)}</p>
      {/if}
      {#if doubt && code === 'OK'}
        <p class="risk anywhere" role="alert">{fromNode(doubt)}</p>
        <p>
          <label><input type="checkbox" bind:checked={consents}> I control this address, and accept the loss if I am wrong</label>
        </p>
      {/if}
      {#if highFee && code === 'OK'}
        <label class="option">
          <input type="checkbox" bind:checked={() => acceptedFee === highFee, on => (acceptedFee = on ? highFee : '')}>
          I accept a network fee of up to {highFee}, which is more than 5% of the amount
        </label>
      {/if}
      {#if step === 'wallet'}
        {#if wallet.elsewhere && prepared}
          {const expires = $derived(prepared.command.expires)}
          {#if Number(expires) > net.now}
            <p class="says">
              Submit the signature by <b>{when(Number(expires))}</b> ({span(Number(expires) - net.now)} left). Keep this page open.
            </p>
          {:else}
            <p class="risk" role="alert">This message has expired. Cancel, and sign a new one.</p>
          {/if}
          <Elsewhere />
        {:else if net.now - since > 60_000}
          <p class="says" role="status">Your wallet has not responded. Check whether its window is hidden behind this one.</p>
        {/if}
      {/if}
      <div class="act">
        {#if !signer}
          <button type="button" class="main large" onclick={() => (wallet.asking = true)}>Connect {short(bare(asked.ask.signer))}</button>
        {:else}
          <button type="button" class="main large" disabled={step !== '' || why !== ''} aria-describedby="why" onclick={go}>
            {step === 'wallet' ? 'Confirm in your wallet' : step === 'sending' ? 'Submitting' : unanswered ? 'Submit again' : 'Sign'}
          </button>
          <p id="why" class="under small">{step ? '' : why}</p>
        {/if}
      </div>
      {#if over?.result?.outflow}
        <p>This request was executed once. Follow <a href="#/payout/{over.result.outflow}">its payout</a>.</p>
      {:else if over?.result}
        <p>This request was executed once. Go to <a href="#/account/{over.result.account}">its account</a>.</p>
      {:else if over}
        <p>This request may have been executed. Check <a href="#/account">your account</a> before you sign it again.</p>
      {/if}
      <p class="small">
        <a
          href="#/"
          onclick={e => {
            e.preventDefault()
            history.back()
          }}
          >Back</a
        >
      </p>
    </section>
    <aside class="part">
      <header>
        <h2>Message to sign</h2>
        <small>{external && !step ? 'Choose Sign before you copy it, because that renews it' : 'Your wallet must show the same'}</small>
      </header>
      {#if prepared}
        <pre class="text">{prepared.text}</pre>
        {#if asked.says.includes('ckUSDC')}
          <p class="small">The message refers to ckUSDC as USDC.</p>
        {/if}
      {:else if !failed}
        <div class="late" aria-busy="true"><i class="ghost a"></i><i class="ghost b"></i><i class="ghost a"></i></div>
      {/if}
    </aside>
  </div>
{/if}

<style>
.ways {
  margin-top: var(--s3);
}
</style>
