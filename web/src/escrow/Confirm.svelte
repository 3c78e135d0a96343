<script lang="ts">
// The first step of funding: the borrower reads the risks, and enters what the nodes could lie about.
import type { Coffer } from 'coffer-sdk'
import { type EscrowLoan, type Expected, escrowsOf } from 'coffer-sdk/escrow'
import { draft } from '../lib/draft.svelte.ts'
import { bare, when } from '../lib/format.ts'
import { testnet } from '../lib/testnet.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'
import ConnectOwner from '../parts/ConnectOwner.svelte'
import { heightIn, keysIn, progressOf, reviewed } from './progress.ts'
import Risks from './Risks.svelte'

const { c, loan, verify }: { c: Coffer; loan: EscrowLoan; verify(expected: Expected): Promise<void> } = $props()

const { terms } = $derived(loan)
const { signed, accepted, signedAt } = $derived(progressOf(loan.account))
const form = $derived(draft(`confirm ${loan.account}`, { height: '', guardians: '' }))
let understands = $state(false)
let recognizes = $state(false)
let failed = $state('')
let busy = $state(false)

/** Without the signed request, the borrower's review takes its place. The loan must then be their own, and not one from a stranger's link. */
async function agreement(): Promise<Pick<Expected, 'signed' | 'accepted'>> {
  if (signed && accepted) return { signed, accepted }
  if (!recognizes) throw new Error('Compare the terms on this page with those that you signed, and confirm that they match')
  if (!wallet.current || !(await escrowsOf(c, wallet.current.signer)).includes(loan.account))
    throw new Error('The connected wallet did not open this loan. Do not send bitcoin to a loan that somebody else has opened')
  return reviewed(c, loan)
}

async function submit(e: Event) {
  e.preventDefault()
  const [height, guardians] = [heightIn(form.height), keysIn(form.guardians)]
  failed = ''
  busy = true
  try {
    if (!understands) throw new Error('Confirm that you have read the risks')
    if (!height) throw new Error('Enter the block height as a whole number, such as 900000')
    if (guardians.length === 0) throw new Error('Enter the guardians’ public keys. Each has 64 hex digits')
    await verify({ ...(await agreement()), height, guardians })
  } catch (error) {
    failed = failure(error)
  }
  busy = false
}
</script>

<Risks quorum={terms.quorum} guardians={terms.guardians.length} bonusBps={terms.bonusBps} rateLimitBps={terms.rateLimitBps} />
{#if !signed && wallet.current?.signer !== loan.signer}
  <p class="says">This loan was not opened in this browser. Only the wallet that opened it can continue.</p>
  <ConnectOwner controllers={[loan.signer]} />
{:else}
  <form onsubmit={submit}>
    <label class="option"><input type="checkbox" bind:checked={understands}> I have read these risks</label>
    {#if !signed}
      <label class="option anywhere">
        <input type="checkbox" bind:checked={recognizes}>
        The terms on this page are those that I signed, and {bare(terms.refundTo)} is my address
      </label>
    {/if}
    <div class="field">
      <label for="height">Bitcoin’s block height when you opened the loan</label>
      <input id="height" inputmode="numeric" autocomplete="off" aria-describedby="height-hint" bind:value={form.height}>
      <p id="height-hint" class="under small">
        {signedAt ? `You opened it at ${when(signedAt)}.` : 'Take the time of the opening from your own records, and not from a node.'}
        Look the height up in a block explorer or on your own Bitcoin node. A false height would move the due date, and the date from which
        you can recover your bitcoin.
      </p>
    </div>
    <div class="field">
      <label for="guardians">Public keys of the {terms.guardians.length} guardians</label>
      <textarea
        id="guardians"
        class="mono"
        rows="4"
        spellcheck="false"
        aria-describedby="guardians-hint"
        bind:value={form.guardians}
      ></textarea>
      <p id="guardians-hint" class="under small">
        Get each key from the guardian’s own website or from the guardian in person, and not from a node or an operator. If the operators
        hold the guardians’ keys, the escrow protects you from nothing.
      </p>
    </div>
    <p class="does">
      <button type="submit" class="main" disabled={busy}>Check the terms</button>
      {#if testnet.confirmed}
        <button
          type="button"
          onclick={() => Object.assign(form, { height: String(terms.openedHeight), guardians: terms.guardians.join('\n') })}
        >
          Fill in the testnet’s values
        </button>
      {/if}
    </p>
    {#if failed}
      <p class="says anywhere" role="alert">{failed}</p>
    {/if}
  </form>
{/if}

<style>
.option + .field {
  margin-top: var(--s3);
}
textarea {
  display: block;
  width: 100%;
  padding: var(--s2) 0.75rem;
  color: inherit;
  background: var(--field);
  border: 0;
  border-bottom: 1px solid var(--edge);
}
</style>
