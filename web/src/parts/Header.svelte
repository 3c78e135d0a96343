<script lang="ts">
import type { Coffer } from 'coffer-sdk'
import { net, silent } from '../lib/cluster.svelte.ts'
import { bare, short } from '../lib/format.ts'
import { route } from '../lib/route.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'
import WalletIcon from './WalletIcon.svelte'

const pages = [
  ['', 'Borrow', ['escrow', 'loan', 'receipt', 'review', 'supply-loan']],
  ['earn', 'Earn', []],
  ['account', 'Account', []],
  ['market', 'Markets', []],
  ['safety', 'Safety', ['risk']],
] as const
const here = (page: string, below: readonly string[]) => route.page === page || below.includes(route.page)

let query = $state('')
let answer = $state('')
let open = $state(false)
/** A query that was submitted and waits for the page to connect. */
let pending = $state('')

function submit(e: Event) {
  e.preventDefault()
  pending = query.trim()
  answer = pending && 'Searching…'
}

$effect(() => {
  if (!net.client || !pending) return
  void find(net.client, pending)
  pending = ''
})

async function find(c: Coffer, q: string) {
  try {
    const page = await (await import('../pages/more.ts')).search(c, q)
    answer = page ? '' : 'No results found.'
    if (!page) return
    location.hash = page
    open = false
  } catch (error) {
    answer = failure(error)
  }
}
</script>

<header class="top">
  <a class="brand" href="#/">
    <svg viewBox="0 0 24 24" aria-hidden="true" fill="none" stroke="currentColor" stroke-width="2.5">
      <path d="M2 4h20v16H2zM2 10h20M12 10v5" />
    </svg>
    Coffer
  </a>
  <nav aria-label="Pages">
    {#each pages as [page, name, below] (page)}
      <a href="#/{page}" aria-current={here(page, below) ? 'page' : undefined}>{name}</a>
    {/each}
  </nav>
  <form class={['find', { open }]} onsubmit={submit}>
    <input type="search" aria-label="Search" placeholder="Address, loan or transaction" bind:value={query}>
    {#if answer}
      <p class="small" role="status">{answer}</p>
    {/if}
  </form>
  <span class={['live small', { off: !net.heard || silent() }]} title={net.node}>
    {net.heard ? (silent() ? 'offline' : 'live') : 'connecting'}
  </span>
  <button type="button" class="seek small" aria-haspopup="dialog" onclick={() => (wallet.asking = true)}>
    <WalletIcon icon={wallet.current?.icon} />
    {wallet.current ? short(bare(wallet.current.signer)) : 'Connect wallet'}
  </button>
  <button
    type="button"
    class="seek phone small"
    aria-expanded={open}
    onclick={() => {
      open = !open
    }}
  >
    Search
  </button>
</header>
