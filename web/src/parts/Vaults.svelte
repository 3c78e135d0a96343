<script lang="ts">
// The vaults' addresses. They have no QR code or copy button, so that nobody takes them for deposit addresses.
import { net } from '../lib/cluster.svelte.ts'
import { addressUrl } from '../lib/explorer.ts'
import { chainName } from '../lib/words.ts'

const purposes: Record<string, string> = { minter: 'main vault', hot: 'main vault', pool: 'for small payouts', gas: 'for network fees' }
let open = $state(false)
const c = $derived(net.client)
</script>

<details bind:open>
  <summary>Vault addresses</summary>
  <p class="says"><b>Never send coins to a vault.</b> They would not be credited to you.</p>
  {#if open && c}
    {#await import('../lib/keys.ts').then(m => m.vaultsOf(c))}
      <p aria-busy="true">Checking the addresses…</p>
    {:then chains}
      <dl class="rows">
        {#each chains as { name, caip2, vaults, unverified } (name)}
          {#each vaults as { role, address } (address)}
            {const href = $derived(addressUrl(caip2, address))}
            <dt>On {chainName(name)}<small>{purposes[role]}</small></dt>
            <dd>
              {#if href}
                <a {href} target="_blank" rel="noopener noreferrer"><code>{address}</code></a>
              {:else}
                <code>{address}</code>
              {/if}
            </dd>
          {/each}
          {#if unverified}
            <dt>On {chainName(name)}</dt>
            <dd><b>A vault does not match the pinned keys, and is not shown.</b></dd>
          {/if}
        {/each}
      </dl>
      <p class="small">
        Your browser derived these from the cluster’s keys. Reserves also include coins at deposit addresses, where bitcoin and litecoin
        stay until they are spent, and at the vaults of retired keys.
      </p>
    {:catch}
      <p role="alert">The addresses did not load. Close this list and open it again.</p>
    {/await}
  {/if}
</details>

<style>
summary {
  padding-block: var(--s3);
}
</style>
