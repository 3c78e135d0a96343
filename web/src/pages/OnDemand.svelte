<script lang="ts">
// Loads one of the pages in optional.ts.
import { announce, route } from '../lib/route.svelte.ts'

const name = route.page as keyof typeof import('./optional.ts')
</script>

{#await import('./optional.ts')}
  <div class="late" aria-busy="true"><i class="ghost a"></i><i class="ghost b"></i></div>
{:then pages}
  {const Page = pages[name]}
  <div {@attach announce}><Page /></div>
{:catch}
  <h1>This page <b>did not load</b>.</h1>
  <p class="says" role="alert">Open the app on another node, or reload it later. Your loans and your account still work in this tab.</p>
{/await}
