<script lang="ts">
// The controls below every page of a testnet: its wallet, prices, and nodes to stop.
import { read } from 'coffer-sdk'
import { live } from '../lib/cluster.svelte.ts'
import { bare, mistyped, price, short, typed } from '../lib/format.ts'
import { setPrice, startNode, stopNode } from '../lib/testnet.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { failure } from '../lib/words.ts'

const status = live(['cluster'], c => read(c, '/v1/status'))
const assets = live(['markets'], c => read(c, '/v1/assets'))
let asset = $state('btc')
let worth = $state('')
let node = $state('node-4')
let said = $state('')
/** A symbol has the same price on every chain. */
const priced = $derived((assets.value?.assets ?? []).filter((a, i, all) => all.findIndex(b => b.symbol === a.symbol) === i))
const chosen = $derived(assets.value?.assets.find(a => a.id === asset))

async function act(what: string, done: Promise<unknown>) {
  said = `${what} …`
  try {
    await done
    said = `${what}: done`
  } catch (error) {
    said = failure(error)
  }
}
</script>

<footer class="strip">
  <div class="wide">
    <b>Testnet</b>
    <span>Wallet {wallet.current ? short(bare(wallet.current.signer)) : 'not connected'}</span>
    <form
      onsubmit={e => {
        e.preventDefault()
        const usd = typed(worth, 8)
        if (usd === undefined) said = mistyped(worth, 8)
        else if (chosen) void act(`Set ${chosen.symbol} to ${price(usd)}`, setPrice(chosen.symbol, usd))
      }}
    >
      <label for="strip-asset">Price of</label>
      <select id="strip-asset" bind:value={asset}>
        {#each priced as a (a.id)}
          <option value={a.id}>{a.symbol}</option>
        {/each}
      </select>
      <input
        aria-label="New price in USD"
        inputmode="decimal"
        placeholder={chosen?.price ? price(chosen.price.low) : 'USD'}
        bind:value={worth}
      >
      <button type="submit" disabled={!worth}>Set</button>
    </form>
    <form onsubmit={e => e.preventDefault()}>
      <label for="strip-node">Node</label>
      <select id="strip-node" bind:value={node}>
        {#each status.value?.members ?? [] as m (m.id)}
          <option>{m.name}</option>
        {/each}
      </select>
      <button type="button" onclick={() => act(`Stop ${node}`, stopNode(node))}>Stop</button>
      <button type="button" onclick={() => act(`Start ${node}`, startNode(node))}>Start</button>
    </form>
    <span aria-live="polite">{said}</span>
  </div>
</footer>
