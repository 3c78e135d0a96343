<script lang="ts">
// Previews a request beside its form: the fee, the health factor before and after, or why it would be rejected.
import type { Ask } from 'coffer-sdk'
import { liveQuote } from '../lib/quote.svelte.ts'
import Quoted from './Quoted.svelte'

const { ask }: { ask: Ask | undefined } = $props()

const quote = liveQuote(() => ask)
</script>

<div aria-live="polite">
  {#if quote.rejection}
    <p class="says">{quote.rejection}</p>
  {:else if ask}
    <Quoted {quote} />
  {/if}
</div>
