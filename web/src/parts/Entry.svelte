<script lang="ts">
// One line of a dashboard list: what it is, its next action, and the form that the action opens.
import type { Snippet } from 'svelte'

const { children, action, form }: { children: Snippet; action?: Snippet; form?: Snippet } = $props()
</script>

<div class="item">
  <div class="entry">
    <div class="about">{@render children()}</div>
    {@render action?.()}
  </div>
  {@render form?.()}
</div>

<style>
.entry {
  display: flex;
  flex-wrap: wrap;
  align-items: center;
  gap: var(--s2) var(--s4);
}
.about {
  flex: 1 1 16rem;
  min-width: 0;
  overflow-wrap: anywhere;
}
</style>
