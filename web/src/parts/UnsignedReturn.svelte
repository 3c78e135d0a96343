<script lang="ts">
// How the collateral of an unsigned loan that has ended gets back to its return address.
import { utxoNamed } from 'coffer-sdk/utxo.ts'
import { coins, ticker, when } from '../lib/format.ts'
import type { LoanPage } from '../lib/loan.ts'
import { positionIn } from '../lib/position.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import { refusal } from '../lib/words.ts'
import ConnectOwner from './ConnectOwner.svelte'
import PayOut from './PayOut.svelte'

const { view }: { view: LoanPage } = $props()

const { account, auto, give } = $derived(view)
const waits = $derived(auto?.waits)
</script>

<section class="part">
  <header>
    <h2>Collateral return</h2>
    <small>No signature needed</small>
  </header>
  {#if auto?.retryAt}
    <p class="says">The last payout failed or was canceled, and the coins are still in this loan. Next attempt: {when(auto.retryAt)}.</p>
  {:else if auto?.state === 'CONFIRMING'}
    <p>Your collateral will be sent to the return address once your deposit is final.</p>
  {:else if view.returning && waits}
    <p class="says">{refusal(waits)} Coffer retries automatically.</p>
  {:else if view.returning}
    <p>Your collateral will be sent to the return address as soon as possible.</p>
  {:else if view.back?.outflow}
    <p>Payout of {coins(view.back.amount, give)}.</p>
  {:else}
    <p>Do not send more. Any {ticker(give)} that still arrives goes to the return address if it covers the network fee.</p>
  {/if}
  {#if (auto?.retryAt || waits) && Number(view.kept) > 0 && utxoNamed(give.chain)?.canSign !== false}
    <details>
      <summary>If the return address can sign, you can also withdraw to another address</summary>
      {#if account.controllers.includes(wallet.current?.signer ?? '')}
        <PayOut
          action="Withdraw"
          account={account.id}
          health={account.health}
          pool={give}
          most={positionIn(account, give.id)?.maxWithdraw ?? '0'}
        />
      {:else}
        <ConnectOwner controllers={account.controllers} />
      {/if}
    </details>
  {/if}
</section>
