/** Tracks whether the page shows an address to pay, beside which no text of a node may appear. */
import { onMount } from 'svelte'
import { screen } from './words.ts'

let mounted = 0
let shown = $state(false)
screen.showsAddress = () => shown

/** Hides the nodes' free text for as long as the calling component exists. Call it while the component is created. */
export function hideNodeText() {
  onMount(() => {
    shown = ++mounted > 0
    return () => {
      shown = --mounted > 0
    }
  })
}
