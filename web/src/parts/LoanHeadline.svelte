<script lang="ts">
// The state of a simple loan in one sentence.
import { coins, exact, ticker } from '../lib/format.ts'
import { type LoanPage, nextStep } from '../lib/loan.ts'
import { balance } from '../lib/supplied.ts'
import { onNetwork, which } from '../lib/words.ts'

/** `asked` means that a wallet was asked to send the collateral. */
const { view, asked }: { view: LoanPage; asked: boolean } = $props()
const rest = $derived(`${view.reduced ? 'remaining ' : ''}${ticker(view.give)}`)
</script>

<h1 class="loan">
  {#if view.missing && view.unseen}
    Your <b>{coins(view.unseen, view.give)}</b> transfer is on its way.
  {:else if view.missing && asked}
    Check your <b>{ticker(view.give)} transfer</b> in your wallet.
  {:else if view.missing && nextStep(view) !== 'deposit'}
    Your <b>{coins(view.loan.amount, view.take)}</b> loan has to wait.
  {:else if view.missing}
    {view.sent ? 'Send another' : 'Send'}
    <b class="wrap anywhere">{exact(view.missing, view.give)}</b>{onNetwork(view.give)} to borrow
    <b>{coins(view.loan.amount, view.take)}</b>{which(view.take)}.
  {:else if view.obstacle}
    Your <b>{coins(view.loan.amount, view.take)}</b> loan cannot be granted yet.
  {:else if view.waits}
    Your <b>{coins(view.loan.collateral, view.give)}</b> deposit is pending. Your <b>{coins(view.loan.amount, view.take)}</b> loan is paid
    next.
  {:else if view.loan.receipt && !view.runs}
    <b class="wrap">{view.ending ?? 'This loan has expired'}.</b>
    {#if view.auto?.retryAt}
      The return of your {rest} failed and will be tried again.
    {:else if view.returning}
      Your {rest} will be returned automatically.
    {:else if view.back}
      Your {rest} {view.back.paid ? 'has been returned' : 'is being returned'}.
    {:else}
      No {ticker(view.give)} is waiting to be returned.
    {/if}
  {:else if view.remainder}
    <b class="wrap">{view.unpaid ? 'The loan could not be paid out' : 'Almost repaid'}.</b>
    Your {rest} will be returned automatically.
  {:else if view.liquidated && view.runs}
    <b>{Number(view.kept) > 0 ? 'Partly liquidated' : 'Liquidated'}.</b> You still owe
    <b>{coins(view.owed, view.take, 'up')}</b>{which(view.take)} against <b>{balance(view.kept, view.give)}</b>{which(view.give)}.
  {:else if view.unpaid && view.runs}
    The loan could not be paid out. Repay the remaining <b>{coins(view.owed, view.take, 'up')}</b> to get your {ticker(view.give)} back.
  {:else if view.ending}
    <b class="wrap">{view.ending}.</b>
    {#if view.returning}
      Your {rest} will be returned automatically.
    {:else if view.back}
      Your {rest} {view.back.paid ? 'has been returned' : 'is being returned'}.
    {:else if view.auto || Number(view.kept) === 0}
      No {ticker(view.give)} is left to return.
    {:else}
      You can withdraw your {view.reduced ? 'remaining' : ''} <b>{balance(view.kept, view.give)}</b>.
    {/if}
  {:else if view.loan.phase === 'GRANTED' && !view.paid}
    Your <b>{coins(view.loan.amount, view.take)}</b> loan is being paid out.
  {:else if view.loan.phase === 'GRANTED'}
    You owe <b>{coins(view.owed, view.take, 'up')}</b>{which(view.take)} against <b>{balance(view.kept, view.give)}</b>{which(view.give)} of
    collateral.
  {:else}
    This loan <b>has expired</b>. Any collateral that you sent {view.loan.phase === 'RETURNED' ? 'has been' : 'will be'} returned.
  {/if}
</h1>
