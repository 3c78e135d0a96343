<script lang="ts">
import { read } from 'coffer-sdk'
import { net, silent } from '../lib/cluster.svelte.ts'
import { bare, short, thousands } from '../lib/format.ts'
import { route } from '../lib/route.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'

const pages = [
  ['', 'Borrow', ['loan', 'sign']],
  ['earn', 'Earn', []],
  ['account', 'Account', []],
  ['committee', 'Committee', []],
  ['risk', 'Risk', []],
] as const
const here = (page: string, below: readonly string[]) => route.page === page || below.includes(route.page)

const log = $derived(net.logIndex ? ` · #${thousands(String(net.logIndex))}` : '')
let query = $state('')
let answer = $state('')
let open = $state(false)

async function find(e: Event) {
  e.preventDefault()
  const [c, q] = [net.client, query.trim()]
  if (!c || !q) return
  try {
    const { finds } = await read(c, '/v1/search', { q })
    const first = finds[0]
    const account = first?.kind === 'account' ? first.id : first?.account
    answer = ''
    if (first?.kind === 'outflow') location.hash = `#/payout/${first.id}`
    else if (account) location.hash = `#/account/${account}`
    else if (first?.kind === 'member') location.hash = '#/committee'
    else answer = 'No results found.'
    if (!answer) open = false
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
  <form class={['find', { open }]} onsubmit={find}>
    <input type="search" aria-label="Search" placeholder="Address, loan or payout" bind:value={query}>
    {#if answer}
      <p class="small" role="status">{answer}</p>
    {/if}
  </form>
  <span class={['live small', { off: !net.heard || silent() }]}>
    {net.heard ? (silent() ? 'offline' : 'live') : 'connecting'}<span class="desk">{log}{net.node && ` · ${net.node}`}</span>
  </span>
  <button type="button" class="seek small" onclick={() => (wallet.asking = true)}>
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
