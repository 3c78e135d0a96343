<script lang="ts">
import { chainName } from '../lib/words.ts'
import Icon from './Icon.svelte'

const { symbol, chain }: { symbol: string; chain: string } = $props()
</script>

<span class="asset"><Icon {symbol} /><b>{symbol}</b></span> <span class="chain">on {chainName(chain)}</span>

<style>
.asset {
  display: inline-flex;
  align-items: baseline;
  gap: var(--s2);
}
.asset :global(svg) {
  align-self: center;
}
@media (max-width: 899px) {
  .chain {
    display: block;
    font-size: var(--t1);
    white-space: normal;
  }
}
</style>
