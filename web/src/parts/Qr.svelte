<script lang="ts">
// A QR code. The encoder is passed in, because it is loaded later with keys.js.
import type { qr } from '../lib/qr.ts'

const { text, by }: { text: string; by: typeof qr } = $props()
const code = $derived(by(text))
</script>

<svg class="qr" viewBox="0 0 {code.size} {code.size}" role="img" aria-label="QR code of the address" shape-rendering="crispEdges">
  <path d={code.path} transform="translate(0 .5)" stroke="#000" stroke-width="1.02" />
</svg>
