<script lang="ts">
// Repeats the checks of the form, for a loan that was signed on another device or whose terms did not pass them.
import type { Coffer } from 'coffer-sdk'
import { type EscrowLoan, type Expected, escrowsOf } from 'coffer-sdk/escrow'
import { net } from '../lib/cluster.svelte.ts'
import { draft } from '../lib/draft.svelte.ts'
import { bare, when } from '../lib/format.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'
import ConnectOwner from '../parts/ConnectOwner.svelte'
import { checkFacts } from './checks.ts'
import Facts from './Facts.svelte'
import { progressOf, reviewed } from './progress.ts'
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
  const shown = reviewed(c, loan) // A node can change the loan while it delays the next answer.
  if (!wallet.current || !(await escrowsOf(c, wallet.current.signer)).includes(loan.account))
    throw new Error('The connected wallet did not open this loan. Do not send bitcoin to a loan that somebody else has opened')
  return shown
}

async function submit(e: Event) {
  e.preventDefault()
  const { height, guardians, problem } = checkFacts(form, net.guardians, { ...terms, height: terms.openedHeight })
  failed = ''
  busy = true
  try {
    if (!understands) throw new Error('Confirm that you have read the risks')
    if (problem) throw new Error(problem)
    await verify({ ...(await agreement()), height, guardians })
  } catch (error) {
    failed = failure(error)
  }
  busy = false
}
</script>

{#if !signed && wallet.current?.signer !== loan.signer}
  <p class="says">This loan was not opened in this browser. Only the wallet that opened it can continue.</p>
  <ConnectOwner controllers={[loan.signer]} />
{:else}
  <form onsubmit={submit}>
    <p>The most you can lose:</p>
    <Risks of={{ ...terms, ...reviewed(c, loan).signed }} collateral="your bitcoin" bind:read={understands} />
    {#if !signed}
      <label class="option anywhere">
        <input type="checkbox" bind:checked={recognizes}>
        The terms on this page are those that I signed, and {bare(terms.refundTo)} is my address
      </label>
    {/if}
    <Facts
      bind:height={form.height}
      bind:guardians={form.guardians}
      time={signedAt ? `at ${when(signedAt)}` : 'when you opened the loan, by your own records'}
      fill={() => Object.assign(form, { height: String(terms.openedHeight), guardians: terms.guardians.join('\n') })}
    />
    <p class="does"><button type="submit" class="main" disabled={busy}>Check the terms</button></p>
    {#if failed}
      <p class="says anywhere" role="alert">{failed}</p>
    {/if}
  </form>
{/if}
