<script lang="ts">
// A wallet's own icon. It is decorative, so the wallet's name or address must appear beside it.
const { icon }: { icon: string | undefined } = $props()
</script>

{#if icon}
  <img src={icon} alt="">
{/if}

<style>
img {
  flex: none;
  width: 1.25rem;
  height: 1.25rem;
  margin-right: var(--s2);
  vertical-align: text-bottom;
}
</style>
