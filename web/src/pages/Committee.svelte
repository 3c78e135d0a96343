<script lang="ts">
// The cluster's status: nodes, transfers, fault tolerance and operators' tasks. Each node is polled once a second.
import { type Coffer, read, why } from 'coffer-sdk'
import { untrack } from 'svelte'
import { alone, live, net } from '../lib/cluster.svelte.ts'
import { bps, coins, span, thousands, when } from '../lib/format.ts'
import { internalPurpose, outflowName } from '../lib/outflow-kind.ts'
import { unsignedOn } from '../lib/standstill.ts'
import { waiting } from '../lib/states.ts'
import type { Schemas } from '../lib/types.ts'
import { rateNotice } from '../lib/upgrade.ts'
import { chainName, count, fromNode, plain, which } from '../lib/words.ts'
import Copy from '../parts/Copy.svelte'
import Floats from '../parts/Floats.svelte'
import Fresh from '../parts/Fresh.svelte'
import Icon from '../parts/Icon.svelte'
import Prices from '../parts/Prices.svelte'
import Treasuries from '../parts/Treasuries.svelte'

type Status = Schemas['Status']
interface Node {
  status?: Status
  sessions: Schemas['Session'][]
  /** The time since which it has not responded, or 0. */
  silent: number
}

/** By URL. A node is listed only after its first request has succeeded or failed. */
const nodes = $state<Record<string, Node>>({})
/** A node that is down refuses the connection at once. One that is only slow gets this many milliseconds. */
const patience = 8000

/** Asks one node until the page is closed, and pauses for a second after each response so that requests never pile up. */
async function poll(c: Coffer, url: string, closed: AbortSignal) {
  const one = alone(c, url)
  while (!closed.aborted) {
    if (!document.hidden || !nodes[url]) {
      try {
        const late = AbortSignal.any([closed, AbortSignal.timeout(patience)])
        const [status, now] = await Promise.all([read(one, '/v1/status', undefined, late), read(one, '/v1/sessions', undefined, late)])
        nodes[url] = { status, sessions: now.sessions, silent: 0 }
      } catch {
        if (!closed.aborted) nodes[url] = { ...nodes[url], sessions: [], silent: nodes[url]?.silent || Date.now() }
      }
    }
    await new Promise(done => setTimeout(done, 1000))
  }
}

$effect(() => {
  const c = net.client
  const page = new AbortController()
  if (c) untrack(() => Promise.all(c.nodes.map(url => poll(c, url, page.signal))))
  return () => page.abort()
})

const answering = $derived(Object.values(nodes).filter(n => n.status && !n.silent))
/** The status of the node that has applied the most entries. */
const best = $derived(
  answering.map(n => n.status).reduce<Status | undefined>((a, b) => (a && b && a.applied >= b.applied ? a : b), undefined),
)
const asked = $derived(Object.keys(nodes).length)
const rows = $derived(
  [...(best?.members ?? [])]
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
    .map(m => {
      const node = Object.values(nodes).find(n => n.status?.member === m.id)
      // If the page knows fewer nodes than there are members, it relies on the others' reports for the rest.
      const up = node ? !node.silent : asked >= (best?.n ?? 0) ? false : m.present
      const since = node?.silent || (m.lastHeard ? Date.parse(m.lastHeard) : 0)
      const release = node?.status?.version || best?.rules.programs.find(p => p.name === m.name)?.release
      return { m, node, up, since, release, status: node?.status }
    }),
)
const gone = $derived(rows.filter(r => !r.up))
const spare = $derived(best ? Math.min(best.maySpare, best.n - gone.length - best.m) : 0)
const short = $derived((best?.custody ?? []).filter(x => Number(x.missing) > 0))
const halted = $derived((best?.custody ?? []).filter(x => x.halted))
const open = $derived(Object.values(best?.openOutflows ?? {}).reduce((a, b) => a + b, 0))
const sessions = $derived([...new Map(answering.flatMap(n => n.sessions).map(s => [s.session, s])).values()])

const notice = $derived(best ? rateNotice(best.rules) : '')
const votes = live(['cluster'], c => read(c, '/v1/votes'))
const payouts = live(['cluster', 'sessions'], async c => {
  const { outflows } = await read(c, '/v1/outflows', { limit: 10 })
  return Promise.all(outflows.map(async o => ({ o, w: await why(c, { outflow: o.id }) })))
})

function chains(s: Status): string {
  const behind = s.chains.flatMap(c => {
    if (!c.local) return []
    if (c.local.failing) return [`cannot read ${chainName(c.name)}`]
    const n = c.height - c.local.height
    return n > 1 ? [`${count(n, 'block')} behind on ${chainName(c.name)}`] : []
  })
  return behind.join(', ') || 'up to date'
}
const names = (list: string[]) => (list.length > 1 ? `${list.slice(0, -1).join(', ')} and ${list.at(-1)}` : (list[0] ?? ''))
/** Commands offered for copying contain only validated IDs. */
const hash = (b: Schemas['Ballot']) => (/^[0-9a-f]{8,}$/.test(b.hash) ? b.hash.slice(0, 8) : '')
const what = (b: Schemas['Ballot']) => b.effects.join('; ') || `Proposal of type “${b.proposal.kind}”`
</script>

<svelte:head><title>{gone.length > 0 ? `${names(gone.map(r => r.m.name))} offline` : 'Status'} · Coffer</title></svelte:head>

{#if best}
  <p class="ref">Reported by {best.name} · epoch {best.epoch} · {best.leader ? `leader ${best.leader}` : 'no leader'}</p>
  <h1 aria-live="polite">
    {#if gone.length > 0}
      <b>{names(gone.map(r => r.m.name))}</b> {gone.length > 1 ? 'are' : 'is'} offline.
    {:else}
      All <b>{best.n} nodes</b> are online.
    {/if}
    {#if spare < 0}
      <b class="wrap">Payouts{unsignedOn(best.chains) ?? ''} are waiting for more signers.</b>
    {:else if best.halted || best.paused}
      <b>Payouts are {best.halted ? 'halted' : 'paused'}.</b>
    {:else if halted.length > 0}
      <b class="wrap">Payouts of some assets are halted.</b>
    {:else if answering.some(n => n.status?.local.signingDelayedSince)}
      <b class="wrap">Payouts are delayed by failing signing sessions.</b>
    {:else}
      Payouts are running.
      {#if spare === 0}
        <b>One {gone.length > 0 ? 'more ' : ''}failure</b> would stop them.
      {/if}
    {/if}
  </h1>
  {#if best.halted || best.paused}
    <p class="risk" role="alert">{best.halted ? `Payouts are halted: ${best.halted}` : `${best.paused?.by} has paused payouts.`}</p>
  {/if}
  {#each rows.filter(r => r.up) as r (r.m.id)}
    {#each (r.m.obstacles ?? []).filter(o => o.cause !== 'offline' && o.cause !== 'backup') as o}
      <p class="notice" role="status">
        {fromNode(`${r.m.name} cannot sign${o.chain ? ` on ${chainName(o.chain)}` : ''}: ${o.text}.`, String)}
      </p>
    {/each}
  {/each}
  {#each halted.filter(x => !short.includes(x)) as x (x.asset)}
    <p class="risk" role="alert">Payouts of {x.asset} are halted: {x.halted}</p>
  {/each}
  {#each short as x (x.asset)}
    <p class="risk" role="alert">
      {const coin = $derived(net.client?.assets[x.asset] ?? { symbol: x.asset, decimals: 18 })}
      Funds are at risk: custody holds {coins(x.missing, coin, 'up')}{which(coin)} less than the ledger owes.
    </p>
  {/each}
  <p class="lead">The reserves and the operators’ contacts are on the <a href="#/safety">Safety page</a>.</p>
  <div class="facts">
    <p class="part"><b>{best.n - gone.length} of {best.n}</b><small>nodes online, {best.m} needed to sign</small></p>
    <p class="part">
      <b>{count(Math.max(spare, 0), gone.length > 0 ? 'more node' : 'node')}</b
      ><small>can go offline without stopping payouts. The cluster tolerates {count(best.f, 'faulty node')}.</small>
    </p>
    <p class="part">
      <b>{open}</b
      ><small
        >open transfer{open === 1 ? '' : 's'}{best.oldestOpenOutflow
          ? `, the oldest waiting for ${span(net.now - Date.parse(best.oldestOpenOutflow))}`
          : ''}</small
      >
    </p>
  </div>
  <section class="part">
    <header>
      <h2>Nodes</h2>
      <small>{best.nextEpoch ? `Next epoch: ${best.nextEpoch.why}` : 'No epoch change is in progress'}</small>
    </header>
    <table>
      <thead>
        <tr>
          <th>Node</th>
          <th>Status</th>
          <th class="desk">Release</th>
          <th class="n desk">Log index</th>
          <th>Chains</th>
          <th class="desk">Proven misbehavior</th>
        </tr>
      </thead>
      <tbody>
        {#each rows as r (r.m.id)}
          <tr data-node={r.m.name}>
            <th>
              {#if r.up}
                {r.m.name}
              {:else}
                <b>{r.m.name}</b>
              {/if}
              {#if r.m.name === best.leader}
                <small>leader</small>
              {/if}
            </th>
            <td>
              {#if r.up}
                online
              {:else}
                <b class="coin">offline</b>{r.since ? `for ${span(net.now - r.since)}` : ''}
              {/if}
              {#if r.release}
                <span class="phone"><small class="anywhere">{plain(r.release)}</small></span>
              {/if}
            </td>
            <td class="desk">{plain(r.release || 'unknown')}</td>
            <td class="n desk">{r.up && r.status ? thousands(String(r.status.applied)) : '–'}</td>
            <td>{r.up && r.status ? chains(r.status) : 'unknown'}</td>
            <td class="desk">{r.m.blamed ? `${count(r.m.blamed.proofs, 'invalid message')} (latest: ${when(r.m.blamed.at)})` : 'none'}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </section>
{:else}
  <h1>Status</h1>
  <section class="part">
    {#if net.failed || (asked > 0 && asked === net.client?.nodes.length)}
      <p class="says" role="status">The nodes are not responding. This page retries every second.</p>
    {:else}
      <div class="late" aria-busy="true">
        <p class="out">Contacting the nodes</p>
        <i class="ghost a"></i><i class="ghost b"></i><i class="ghost a"></i>
      </div>
    {/if}
  </section>
{/if}
<div class="two even">
  <section class="part">
    <header>
      <h2>Open transfers</h2>
      <small>Oldest first</small>
    </header>
    {#each sessions as s (s.session)}
      <p class="small">
        {names(s.parties)} are signing{s.round ? ` (round ${s.round})` : ''}{s.waitingFor.length > 0
          ? ` and waiting for ${names(s.waitingFor)}`
          : ''}
      </p>
    {/each}
    <Fresh of={payouts}>
      {#snippet children(list)}
        {#each list as { o, w } (o.id)}
          <article class="item">
            <h3>
              <a href="#/payout/{o.id}">{outflowName(o)} {o.id}</a> ·
              {#if o.tokenReturn}
                Token return
              {:else}
                <Icon symbol={o.symbol} /> {coins(o.gross, o)}
              {/if}
              on {chainName(o.chain)}
            </h3>
            <p>
              {internalPurpose(o)}
              {o.paid ? 'Complete. The network fee will be recorded shortly.' : w.waitingFor.map(waiting).join('. ') || 'In progress'}
            </p>
            <small>Open for {span(net.now - Date.parse(o.created))}</small>
          </article>
        {:else}
          <p>There are no open transfers.</p>
        {/each}
      {/snippet}
    </Fresh>
  </section>
  <section class="part">
    <header>
      <h2>Votes</h2>
      <small>Operators vote from the command line</small>
    </header>
    {#if notice}
      <p>{notice}</p>
    {/if}
    <Fresh of={votes}>
      {#snippet children(v)}
        {#each v.proposals as b (b.hash)}
          <article class="item">
            <h3>{what(b)}</h3>
            {#if b.proposal.text}
              <p>Reason given by {b.by}: “<bdi>{plain(b.proposal.text)}</bdi>”</p>
            {/if}
            <p class="small">
              {#if b.effective}
                Passed · takes effect {when(b.effective)}
              {:else}
                {b.tally?.yes ?? b.yes.length} of {b.needs} required votes{b.expires ? ` · expires ${when(b.expires)}` : ''}
              {/if}
            </p>
            {#if b.theftCover}
              <p class="small">
                Theft cover: {bps(b.theftCover.nowBps, 'down')} → {bps(b.theftCover.afterBps, 'down')} with the current bonds.
                {#if b.theftCover.suspendsDeposits}
                  <strong>New deposits would be suspended if this took effect now.</strong>
                {/if}
              </p>
            {/if}
            {#if b.objectUntil}
              <p class="small">
                Depositors can veto this until {when(b.objectUntil)}. Owners of {bps(b.objectedBps, 'down')} of deposits have objected, and
                more than half stops it.
              </p>
            {:else if b.proposal.kind === 'treasury' && !b.effective}
              <p class="small">Depositors can veto this payment after it has passed.</p>
            {/if}
            {#if hash(b) && b.objectUntil}
              <p class="command"><code>coffer veto {hash(b)}</code><Copy text="coffer veto {hash(b)}" /></p>
            {:else if hash(b)}
              <p class="command"><code>coffer vote yes {hash(b)}</code><Copy text="coffer vote yes {hash(b)}" /></p>
            {/if}
          </article>
        {:else}
          <p>There are no open proposals.</p>
        {/each}
      {/snippet}
    </Fresh>
  </section>
</div>
<Treasuries />
{#if best}
  <Floats status={best} />
  <div class="two even"><Prices status={best} nodes={rows.flatMap(r => (r.up && r.status ? [r.status] : []))} /></div>
{/if}
