<script lang="ts">
// A form's quote while it loads, fails or succeeds. The form shows a rejection itself, beside the field that caused it.
import type { LiveQuote } from '../lib/quote.svelte.ts'
import { failure } from '../lib/words.ts'
import Outcome from './Outcome.svelte'

const { quote }: { quote: LiveQuote } = $props()
</script>

<div>
  {#if quote.failed}
    <p class="says">{failure(quote.failed)}</p>
  {:else if quote.value}
    <Outcome quote={quote.value} />
    {#if quote.value.costly}
      <p class="says">The network fee can exceed 5% of this amount. You can accept it in the next step.</p>
    {/if}
  {:else}
    <p class="small">Calculating the fee and your health factor…</p>
  {/if}
</div>

<style>
div {
  max-width: 38rem;
  margin-block: var(--s3);
}
</style>
