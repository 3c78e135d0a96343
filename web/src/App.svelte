<script lang="ts">
import { read } from 'coffer-sdk'
import { type Component, tick } from 'svelte'
import { live, net, silent, start } from './lib/cluster.svelte.ts'
import { clock } from './lib/format.ts'
import { manual } from './lib/manual.ts'
import { announce, route } from './lib/route.svelte.ts'
import { testnet } from './lib/testnet.svelte.ts'
import { openTestWallet } from './lib/wallet.svelte.ts'
import { unconnected } from './lib/words.ts'
import Borrow from './pages/Borrow.svelte'
import Header from './parts/Header.svelte'

let more = $state.raw<typeof import('./pages/more.ts')>()
void import('./pages/more.ts').then(m => {
  more = m
})
const own = (pages: Record<string, Component>) => (Object.hasOwn(pages, route.page) ? pages[route.page] : undefined)
/** It is undefined while the page's code is loading. */
const Page = $derived(route.page === '' ? Borrow : more && (own(more.pages) ?? more.Nothing))

void start()
void openTestWallet()
const cluster = live(['cluster'], c => read(c, '/v1/cluster'))

// After navigation the heading gets the focus, so that a screen reader announces the new page.
let first = true
$effect(() => {
  void `${route.page}/${route.id}`
  if (first) {
    first = false
    return
  }
  void tick().then(announce)
})
</script>

<div class="wide">
  <Header />
  <section class="under small" aria-label="Audit status">
    <p>Coffer is unaudited. See <a href="#/safety">who holds the coins</a>.</p>
  </section>
  {#if more && cluster.value}
    <more.Outages cluster={cluster.value} />
  {/if}
  {#if net.failed}
    <p class="notice" role="status">{unconnected(net.failed)}</p>
  {:else if silent()}
    <p class="notice" role="status">{net.node} has not responded since {clock(net.heard)}. Trying another node.</p>
  {:else if net.left}
    <p class="notice" role="status">{net.left.node} has not responded since {clock(net.left.since)}. Switched to {net.node}.</p>
  {/if}
</div>
<main class="wide">
  {#key `${route.page}/${route.id}`}
    <div class="page">
      {#if net.stalePin}
        {#await import('./parts/StalePin.svelte') then m}
          <m.default pin={net.stalePin} />
        {/await}
      {:else}
        <Page />
      {/if}
    </div>
  {/key}
</main>
<section class="wide help small" aria-label="More information">
  <a href="#/status">Status</a>
  <a href={manual('use/README.md')} target="_blank" rel="noopener noreferrer">Help</a>
  <a href={manual('glossary.md')} target="_blank" rel="noopener noreferrer">Glossary</a>
</section>
{#if more}
  <more.Connect />
  {#if testnet.token}
    <more.Strip />
  {/if}
{/if}
