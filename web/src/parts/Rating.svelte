<script lang="ts">
// A health factor with its word and color.
import { rating } from '../lib/health.ts'

const { shown }: { shown: string } = $props()
const words = { good: 'Good', fair: 'Fair', danger: 'Danger' }
const level = $derived(rating(shown))
</script>

<span class={['rating', level]}><b>{shown.length > '999.99'.length ? '>999' : shown}</b> {words[level]}</span>
