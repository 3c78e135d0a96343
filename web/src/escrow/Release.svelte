<script lang="ts">
// Sends the coins that have a permit to the borrower's own address.
import { type Coffer, read, toDecimal, toUnits } from 'coffer-sdk'
import { broadcastRelease, type EscrowLoan, prepareRelease, type Signer, type UnsignedSweep } from 'coffer-sdk/escrow'
import { onMount } from 'svelte'
import { draft } from '../lib/draft.svelte.ts'
import { bare, exact, mistyped, typed } from '../lib/format.ts'
import { livePayee } from '../lib/payee.svelte.ts'
import { failure } from '../lib/words.ts'
import Address from '../parts/Address.svelte'
import Copy from '../parts/Copy.svelte'
import Tx from '../parts/Tx.svelte'
import Wallets from './Wallets.svelte'

const { c, loan }: { c: Coffer; loan: EscrowLoan } = $props()

/** A node cannot make the page suggest more, in sat/kvB. The borrower can enter any rate. */
const maxSuggestedRate = 100_000
const inBitcoin = (sats: number) => exact(toDecimal(BigInt(sats), 8), { symbol: 'BTC', decimals: 8 })

/** The permitted coins. Another set of them needs another transaction. */
const coins = $derived(loan.coins.flatMap(coin => (coin.permit ? [coin.outpoint] : [])).join())
const form = $derived(
  draft(`release ${loan.account}`, { to: undefined as string | undefined, rate: '', spends: '', txid: '', hex: '', problem: '' }),
)
const to = $derived(form.to ?? bare(loan.terms.refundTo))
const payee = livePayee(() => ({ text: to, asset: c.assets.btc, whole: true }))
const signed = $derived(coins !== '' && form.spends === coins)
/** The rate at which the borrower has accepted an unusually high fee. */
let acceptedRate = $state('')

onMount(async () => {
  const chains = await read(c, '/v1/chains').then(
    answer => answer.chains,
    () => [],
  )
  const rate = chains.find(chain => chain.caip2 === c.assets.btc?.caip2)?.feeRate ?? 0
  form.rate ||= String(Math.ceil(Math.min(Math.max(rate, 2000), maxSuggestedRate) / 1000))
})

const plan = $derived.by((): { sweep?: UnsignedSweep; problem?: string; high?: boolean } => {
  const rate = typed(form.rate, 3)
  if (!rate || !Number(rate)) return { problem: mistyped(form.rate, 3) || 'Enter the fee rate.' }
  try {
    const fee = { feeRate: Number(toUnits(rate, 3)), allowHighFee: acceptedRate === form.rate }
    return payee.address ? { sweep: prepareRelease(loan, { to: payee.address, ...fee }) } : {}
  } catch (error) {
    if (Object(error).code === 'FEE_DOUBTFUL')
      return { high: true, problem: 'The fee is above 1,000 sat/vB or a tenth of your bitcoin. Check the fee rate.' }
    return { problem: failure(error) }
  }
})

async function release(sweep: UnsignedSweep, signer: Signer) {
  const spends = coins
  const hex = await sweep.sign(signer)
  Object.assign(form, { spends, hex, txid: sweep.txid, problem: await broadcast(hex) })
}
const broadcast = (hex: string) => broadcastRelease(c, hex).then(() => '', failure)

/** Bitcoin nodes accept a replacement only if its rate is at least 1 sat/vB higher. */
function replace() {
  form.rate = String(Math.ceil(Number(typed(form.rate, 3) ?? 0) * 1.25) + 1)
  form.spends = ''
}
</script>

<section class="part">
  <h2>Release your bitcoin</h2>
  {#if signed}
    <div class="says anywhere" role="status">
      {#if form.problem}
        <p><b>The release is signed, but no node has confirmed sending it.</b> {form.problem}</p>
      {:else}
        <p><b>The release has been sent.</b> This page shows the coins until it is final.</p>
      {/if}
      <p class="small">Transaction <Tx chain={c.assets.btc?.caip2 ?? ''} txid={form.txid} /></p>
      <p class="small">You can also broadcast the signed transaction with any Bitcoin node or block explorer.</p>
    </div>
    <p class="does">
      {#if form.problem}
        <button type="button" class="main" onclick={async () => (form.problem = await broadcast(form.hex))}>Send again</button>
      {/if}
      <Copy text={form.hex} what="Copy the transaction" />
      <button type="button" onclick={replace}>Replace it with a higher fee</button>
    </p>
  {:else}
    <p class="says">
      <b>Do this now.</b> While the coins stay in the escrow, operators who collude could still have them liquidated after the due date or a
      fall in the price.
    </p>
    <Address label="Address that receives your bitcoin" bind:value={() => to, text => (form.to = text)} {payee} />
    <div class="field">
      <label for="rate">Fee rate in sat/vB</label>
      <input id="rate" inputmode="decimal" autocomplete="off" bind:value={form.rate}>
    </div>
    {#if plan.sweep}
      {const sweep = $derived(plan.sweep)}
      <dl class="rows">
        <dt>You receive</dt>
        <dd>{inBitcoin(sweep.sats)}</dd>
        <dt>Network fee</dt>
        <dd>{inBitcoin(sweep.feeSats)}</dd>
      </dl>
      {#if sweep.feeSats * 20 > sweep.sats}
        <p class="risk" role="alert">The network fee is more than 5% of the amount. Check the fee rate.</p>
      {/if}
      {#key sweep.txid}
        <Wallets verb="Release with" key={loan.terms.key} use={signer => release(sweep, signer)} />
      {/key}
    {:else if plan.problem}
      <p class="says anywhere" role="status">{plan.problem}</p>
      {#if plan.high}
        <button type="button" onclick={() => (acceptedRate = form.rate)}>Continue with this fee rate</button>
      {/if}
    {/if}
  {/if}
</section>
