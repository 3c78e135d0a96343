package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Under protocol version 5, a dip cancels the planned payout of an escrow loan, and leaves some interest.
func TestVoteClosesAnOldEscrowLoanThatWasNeverPaid(t *testing.T) {
	other := activeEscrow(t, UnderRules(protectedRules-1)) // Its interest fills the treasury.
	other.Mine(Bitcoin, 1_000)
	other.RefreshFees()
	l := &escrowLoan{Cluster: other.Cluster, id: EscrowOf(other.Cluster, other.borrower, 1), lender: other.lender, borrower: other.borrower}
	l.wantCode(l.open(1), OK)
	l.fund(100_000_000)
	l.acknowledge()
	l.RefreshFees()
	l.Tick(1000)
	payout := l.Escrow(l.id).Outflow
	l.Mine(Bitcoin, 3)
	l.price(40_000)
	for !l.BatchOf(payout).Newest().Cancels() {
		l.Live(60_000)
	}
	l.All(KindFinal, l.FinalFact(l.BatchOf(payout), OutcomeSelf))
	l.want("the payout", l.StateOf(payout), Refunded)
	l.price(50_000)
	l.wantPhase(EscrowActive)

	l.VoteRules(protectedRules)
	l.Rounds(5)
	l.Restart()
	if e, p := l.Escrow(l.id), At(&l.State.Pools, USDTPool); e.Phase != EscrowClosed {
		t.Errorf("the loan is %s and owes %s units, although the treasury has %s shares; its payout is in the state: %v",
			e.Phase, LendingOf(l.State).Owed(l.id, USDTPool), p.TreasuryShares, Has(&l.State.Outflows, payout))
	}
}
