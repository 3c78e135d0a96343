<script lang="ts">
// Explains that the nodes no longer match the pin that this browser stored, and lets the user reset it.
import type { Pin } from 'coffer-sdk'
import { resetPin } from '../lib/cluster.svelte.ts'

const { pin }: { pin: Pin } = $props()
let confirmed = $state(false)
</script>

<h1>This site’s <b>cluster has changed</b> since your last visit.</h1>
<p class="risk" role="alert">Someone may be impersonating the cluster. Do not send coins or sign anything until you know why it changed.</p>
<section class="part">
  <h2>What happened</h2>
  <p>
    On your first visit, this browser saved the cluster’s identity and public keys. The app checks every deposit address against them. The
    nodes now report a different identity or different keys.
  </p>
  <p>
    This is expected if a test network was recreated at the same URL. A cluster that holds real coins keeps its identity, even when its
    members change or it rotates its keys.
  </p>
  <p>Saved cluster: <code>{pin.cluster}</code></p>
</section>
<section class="part">
  <h2>Reset the saved identity</h2>
  <p>
    After a reset, the app trusts whichever cluster answers. If that is an impostor, any coins that you send are lost. Your loans and supply
    in the saved cluster do not move to the new one.
  </p>
  <label class="option">
    <input type="checkbox" bind:checked={confirmed}>
    The operators have confirmed the change outside this site, or this is my own test network
  </label>
  <p class="does"><button type="button" disabled={!confirmed} onclick={resetPin}>Reset and reload</button></p>
  {#if !confirmed}
    <p class="small" role="status">Select the checkbox to enable the reset.</p>
  {/if}
</section>

<style>
p + p,
p + label {
  margin-top: var(--s3);
}
</style>
