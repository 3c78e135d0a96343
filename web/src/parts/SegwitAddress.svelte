<script lang="ts">
// The verified SegWit address that an account has beside its Taproot address.
import type { qr } from '../lib/qr.ts'
import Copy from './Copy.svelte'
import Qr from './Qr.svelte'

const { address, link, by }: { address: string; link: string; by: typeof qr } = $props()
let open = $state(false)
</script>

<details bind:open>
  <summary class="small">SegWit address</summary>
  {#if open}
    <div class="slip">
      <dl>
        <dt>Both addresses credit the same account. Use this one if your wallet or exchange cannot send to Taproot.</dt>
        <dd><code>{address}</code></dd>
        <dd><Copy text={address} what="Copy SegWit address" /></dd>
      </dl>
      <Qr text={link} {by} />
    </div>
  {/if}
</details>

<style>
.slip {
  margin-bottom: var(--s2);
}
summary {
  padding-block: var(--s2);
}
</style>
