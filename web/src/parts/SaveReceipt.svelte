<script lang="ts">
// Saves or prints the receipt of an unsigned loan, and says whether this browser remembers it.
import type { Coffer } from 'coffer-sdk'
import { type Receipt, receiptLink } from 'coffer-sdk/unsigned/receipt.ts'
import { tick } from 'svelte'
import { download } from '../escrow/download.ts'
import { forgetLink } from '../lib/opened-link.svelte.ts'
import { isRemembered, setRemembered } from '../lib/receipts.svelte.ts'
import { assetName } from '../lib/unsigned.ts'
import { failure } from '../lib/words.ts'
import Copy from './Copy.svelte'
import Qr from './Qr.svelte'

const { c, receipt }: { c: Coffer; receipt: Receipt } = $props()

const link = $derived(receiptLink(location.origin, receipt))
let sheet = $state.raw<{ text: string; qr: typeof import('../lib/keys.ts').qr }>()
let failed = $state('')
const remembered = $derived(isRemembered(receipt))

function remember(on: boolean) {
  if (!on) forgetLink(receipt.account)
  failed = setRemembered(receipt, on) ? '' : 'This browser’s storage is full or blocked. Save the receipt instead.'
}

/** The text is rebuilt each time, because a key rotation changes the deposit addresses. */
async function deliver(to: 'file' | 'printer') {
  failed = ''
  try {
    const { qr, receiptFile } = await import('../lib/keys.ts')
    const text = await receiptFile(c, receipt, location.origin, id => assetName(c, id))
    if (to === 'file') return download(`coffer-loan-${receipt.account.slice(0, 8)}.txt`, text)
    sheet = { text, qr }
    await tick()
    print()
  } catch (error) {
    failed = failure(error)
  }
}
</script>

<section class="part" aria-label="Receipt">
  <p>
    {#if remembered}
      This browser keeps the loan under <a href="#/account">Account</a>. Browsers lose data, so <b>also save the receipt</b>.
    {:else}
      Neither a wallet nor this browser lists this loan, so <b>keep its receipt</b>.
    {/if}
  </p>
  <div class="does">
    <button type="button" onclick={() => deliver('file')}>Save receipt</button>
    {#if !remembered}
      <button type="button" onclick={() => remember(true)}>Remember this loan as mine</button>
    {/if}
    <details class="more">
      <summary>{remembered ? 'Print, copy or forget' : 'Print or copy'}</summary>
      <p class="does">
        <button type="button" onclick={() => deliver('printer')}>Print</button>
        <Copy text={link} what="Copy link" />
        {#if remembered}
          <button type="button" onclick={() => remember(false)}>Forget this loan</button>
        {/if}
      </p>
    </details>
  </div>
  {#if failed}
    <p class="says" role="alert">{failed}</p>
  {/if}
  {#if sheet}
    <div class="sheet">
      <pre>{sheet.text}</pre>
      <Qr text={link} by={sheet.qr} />
      <p>This code opens the link. It is not a payment address.</p>
    </div>
  {/if}
</section>

<style>
.does {
  align-items: start;
  column-gap: var(--s3);
  margin-top: var(--s2);
}
details[open] {
  flex-basis: 100%;
}
.sheet {
  display: none;
}
@media print {
  :global(body:has(.sheet) :not(:has(.sheet), .sheet, .sheet *)) {
    display: none;
  }
  :global(body :has(.sheet)) {
    display: contents;
  }
  .sheet {
    display: block;
    color: #000;
    background: #fff;
  }
  pre {
    font: 9pt / 1.4 var(--mono);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .sheet :global(.qr) {
    width: 7cm;
    margin-block: 5mm;
  }
}
</style>
