<script lang="ts">
// An asset's icon. It is decorative, so the symbol must also appear as text. An unknown asset gets its first letter.
const { symbol }: { symbol: string } = $props()
const dollar = 'M15 8.5H9v3.5h6v3.5H9M12 5.5v3m0 7v3'
/** The color and the strokes of each icon, on a grid of 24 by 24. */
const icons = new Map([
  ['BTC', ['#a85400', 'M9 7.5h5v4H9h6.5v5H9zM12 5v2.5m0 9V19']],
  ['LTC', ['#345d9d', 'M10.5 6.5v10h6M7.5 13l6-2.5']],
  ['ETH', ['#4b55a8', 'M7 7.5h10M9 12h6M7 16.5h10']],
  ['SOL', ['#7a3fa6', 'M9.5 9.5h5v5h-5zM12 4.5v3m0 9v3M4.5 12h3m9 0h3']],
  ['ICP', ['#a8326b', 'M6 7h7v7H6zM11 10h7v7h-7z']],
  ['USDT', ['#14735c', dollar]],
  ['USDC', ['#1f62ad', dollar]],
])
const icon = $derived(icons.get(symbol.replace(/^ck/, '')))
</script>

<svg viewBox="0 0 24 24" aria-hidden="true">
  <path d="M5 0h14l5 5v14l-5 5H5l-5-5V5z" fill={icon?.[0] ?? '#59605b'} />
  {#if icon}
    <path d={icon[1]} fill="none" stroke="#fff" stroke-width="1.75" stroke-linecap="square" />
  {:else}
    <text x="12" y="17" text-anchor="middle" font-size="14" font-weight="700" fill="#fff">{[...symbol][0]?.toUpperCase() ?? '?'}</text>
  {/if}
</svg>

<style>
svg {
  flex: none;
  width: 1.5em;
  height: 1.5em;
  vertical-align: middle;
}
</style>
