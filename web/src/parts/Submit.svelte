<script lang="ts">
// A form's main button. It asks for a wallet if none is connected, and says why it is disabled.
import { wallet } from '../lib/wallet.svelte.ts'

/** With `unsigned`, the form needs no wallet. */
const { label, why, large = false, unsigned }: { label: string; why: string; large?: boolean; unsigned?: boolean } = $props()

const id = $props.id()

/** A quote that arrives moves the button, which must not lose a click that has begun. The click only opens a review. */
const keepPointer = (e: PointerEvent & { currentTarget: Element }) => e.currentTarget.setPointerCapture(e.pointerId)
</script>

{#if wallet.current || unsigned}
  <button type="submit" class={['main', { large }]} disabled={why !== ''} aria-describedby={id} onpointerdown={keepPointer}>{label}</button>
  <p {id} class="under small">{why}</p>
{:else}
  <button type="button" class={['main', { large }]} onclick={() => (wallet.asking = true)}>Connect wallet</button>
{/if}
