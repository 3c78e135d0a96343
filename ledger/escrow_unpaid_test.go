package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// From protocol version 6 on, an escrow loan bears no interest until it is paid out.

// The payout is mined, so the borrower has the money. They ask what repays the loan, and send exactly that. It is
// credited nine blocks later, well within the time that the quote allows for.
func TestQuoteBeforeAnEscrowPayoutIsFinalRepaysTheLoan(t *testing.T) {
	for name, version := range map[string]uint64{"version 5": protectedRules - 1, "newest version": NewestRules} {
		t.Run(name, func(t *testing.T) {
			l := waitingEscrow(t, UnderRules(version))
			l.fund(100_000_000)
			l.acknowledge()
			l.RefreshFees()
			l.Tick(1000)
			b := l.BatchOf(l.Escrow(l.id).Outflow)
			final := l.FinalFact(b, OutcomePaid)
			l.All(KindSpent, ledgerdriver.Spent(final))
			l.FeeRate(Ethereum, Gwei/10, Gwei/100)
			q := l.State.QuoteRepayment(l.id, USDTPool, nil)
			l.wantCode(q.Code, OK)

			l.Mine(Ethereum, 12)
			l.All(KindFinal, final)
			l.Mine(Bitcoin, 9)
			l.Deposit(l.id, USDTPool, PurposeRepay, q.Send.String())
			if e := l.Escrow(l.id); e.Phase != EscrowClosed {
				t.Errorf("the borrower has sent the quoted %s units, but the escrow is %s and owes %s", q.Send, e.Phase, LendingOf(l.State).Owed(l.id, USDTPool))
			}
		})
	}
}

// debitedAndRefunded returns an escrow loan that a lost history has paid. The members debit it instead of
// recording the payment, and the end of the recovery refunds the payout.
func debitedAndRefunded(t *testing.T, version uint64) *escrowLoan {
	l := waitingEscrow(t, UnderRules(version))
	l.fund(100_000_000)
	l.RefreshFees()
	l.Some(1, KindPause, Pause{Seconds: 5})
	l.acknowledge()
	l.Tick(1000)
	payout := l.Escrow(l.id).Outflow
	l.want("the payout", l.StateOf(payout), Queued)

	l.beginRecovery()
	debited(l.Cluster, OutflowAct{Account: l.id, Asset: USDTPool, Amount: l.terms().Amount, TxID: "lost"})
	l.finishRecovery()
	l.RefreshFees()
	l.Tick(1000)
	l.want("the payout", l.StateOf(payout), Refunded)
	l.wantPhase(EscrowActive)
	return l
}

func TestDebitedEscrowBearsInterest(t *testing.T) {
	for name, version := range map[string]uint64{"version 5": protectedRules - 1, "newest version": NewestRules} {
		t.Run(name, func(t *testing.T) {
			l := debitedAndRefunded(t, version)
			before := LendingOf(l.State).Owed(l.id, USDTPool)
			l.Mine(Bitcoin, 2_000)
			l.RefreshFees()
			if after := LendingOf(l.State).Owed(l.id, USDTPool); !before.Less(after) {
				t.Errorf("after 2,000 blocks the loan owes %s units, as before", after)
			}
		})
	}
}
