<script lang="ts">
// A list of operators or of escrow guardians, with their contacts.
import { net } from '../lib/cluster.svelte.ts'
import { type Contacts, contactsOf } from '../lib/contacts.ts'
import { short } from '../lib/format.ts'
import type { Schemas } from '../lib/types.ts'
import { plain } from '../lib/words.ts'

const { members = [], guardians = [] }: { members?: Schemas['Member'][]; guardians?: readonly string[] } = $props()

let contacts = $state.raw<Contacts>()
$effect(() => {
  if (net.client) void contactsOf(net.client).then(found => (contacts = found))
})

const rows = $derived([
  ...members.map(m => {
    const contact = contacts?.list.find(x => x.member === m.name)
    return { contact, name: contact?.name ?? plain(m.operator), note: `runs ${plain(m.name)}` }
  }),
  // Keys are shortened, so that a borrower cannot confirm a node's keys by copying them from this list.
  ...guardians.map(key => {
    const contact = contacts?.list.find(x => x.guardian === key)
    const pinned = net.guardians.find(g => g.key === key)
    return { contact, name: pinned?.name ?? contact?.name ?? 'Unnamed guardian', note: `${pinned ? 'pinned ' : ''}key ${short(key)}` }
  }),
])
</script>

<dl class="rows anywhere">
  {#each rows as { name, note, contact }, i (i)}
    <dt><bdi>{name}</bdi></dt>
    <dd>
      {#if contact?.website}
        <p><a href={contact.website} target="_blank" rel="noopener noreferrer">{contact.website.split('/')[2]}</a></p>
      {/if}
      {#if contact?.email}
        <p><a href="mailto:{contact.email}">{contact.email}</a></p>
      {/if}
      <small>{note}</small>
    </dd>
  {/each}
</dl>
<p class="small">
  {rows.some(r => r.contact) ? `The node at ${contacts?.by} lists these contacts. They are not verified.` : 'No contacts are listed.'}
</p>

<style>
.rows {
  grid-template-columns: fit-content(50%) 1fr;
}
</style>
