<script lang="ts">
const { text, what = 'Copy', main = false }: { text: string; what?: string; main?: boolean } = $props()
let done = $state('')

async function copy() {
  try {
    await navigator.clipboard.writeText(text)
    done = 'Copied'
  } catch {
    done = 'Copy it manually' // A page without TLS has no clipboard.
  }
  setTimeout(() => {
    done = ''
  }, 2000)
}
</script>

<button type="button" class={{ main }} onclick={copy}><span aria-live="polite">{done || what}</span></button>
