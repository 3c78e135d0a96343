<script lang="ts">
// A loan that the wallet's supply secures. Unlike a simple loan, it needs no deposit and has no account of its own.
import { ownAccount } from '../lib/own-account.svelte.ts'
import { wallet } from '../lib/wallet.svelte.ts'
import BorrowForm from '../parts/BorrowForm.svelte'
import Fresh from '../parts/Fresh.svelte'
import LoanKind from '../parts/LoanKind.svelte'

const data = ownAccount()
</script>

<svelte:head><title>Borrow · Coffer</title></svelte:head>

<h1>Borrow against <b>your supply</b>.</h1>
<LoanKind kind="supply" />
<Fresh of={data} rows={5}>
  {#snippet children({ account, pools, signer })}
    <div class="two">
      <section class="part">
        {#if !wallet.current}
          <button type="button" class="main" onclick={() => (wallet.asking = true)}>Connect wallet</button>
        {:else if signer !== wallet.current.signer}
          <p aria-busy="true">Loading your account…</p>
        {:else if account?.health.positions.some(p => Number(p.supplied) > 0)}
          <BorrowForm {account} {pools} />
        {:else}
          <p>This wallet has no supply yet. A deposit counts once it is credited.</p>
          <a class="button main" href="#/earn">Supply</a>
        {/if}
      </section>
    </div>
  {/snippet}
</Fresh>
