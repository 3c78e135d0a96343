package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A borrower who cannot sign cannot claim suspended collateral, so the automatic return is their only way.
func TestDustDoesNotPostponeTheRefundOfSuspendedCollateral(t *testing.T) {
	u := openUnsigned(t)
	u.changePool("btc", func(p *Pool) { p.Frozen = true })
	u.fund("100000000")
	u.Mine(Bitcoin, 12)
	sendBTC(u.Cluster, u.id, "600")
	u.skip(core.DayMillis)
	for range 144 {
		u.Mine(Bitcoin, 1)
		sendBTC(u.Cluster, u.id, "600")
		u.skip(600_000)
	}
	if len(u.returned("btc")) == 0 {
		t.Errorf("a day after the deadline, 1 BTC that is final has not been refunded: %+v", u.State.Returns(u.id)[0])
	}
}

func TestRestoredLoanWithADistantExpiryIsNeverGranted(t *testing.T) {
	var expires uint64
	u := draftUnsigned(t, NewestRules, func(a *address.Command) { a.Expires += 10 * 86_400; expires = uint64(a.Expires) })
	u.submit(OK)
	u.prune()
	u.fund("100000000")
	u.skip((expires - 300 - u.State.Time()) * 1000)
	u.submit(OK)
	u.Rounds(3)
	if u.Loan(u.id).Phase == LoanGranted {
		t.Error("the receipt granted a pruned loan, ten days after it was opened for a refund only")
	}
}

func TestUnsignedLoanWhosePayoutFailsReturnsTheCollateral(t *testing.T) {
	u := openUnsigned(t)
	u.Deposit(u.id, "btc", PurposeSupply, "100000000")
	u.Refresh()
	beat(u.Cluster)
	beat(u.Cluster)
	u.expectPhase(LoanGranted)
	u.skip(core.HourMillis)
	id := u.Loan(u.id).Outflow
	for i := 0; i < 4 && u.StateOf(id) != Refunded; i++ {
		spent, final := u.SpentFact(u.BatchOf(id)), u.FinalFact(u.BatchOf(id), OutcomeReverted)
		u.All(KindSpent, spent)
		u.Mine(Ethereum, 12)
		u.All(KindFinal, final)
		beat(u.Cluster)
	}
	if got := u.StateOf(id); got != Refunded {
		t.Fatalf("the payout is %s", got)
	}
	u.skip(2 * core.DayMillis)
	u.Rounds(5)
	u.expectReturned()
}

func TestFeeSpikeDoesNotEndTheReturnOfAnUnsignedLoan(t *testing.T) {
	u := openUnsigned(t)
	u.fund("30000") // a trial deposit
	u.State.Millis += core.DayMillis
	u.State.Raw = u.State.Millis
	u.FeeRate(Bitcoin, 300_000, 0)
	beat(u.Cluster)
	beat(u.Cluster)
	beat(u.Cluster)
	u.FeeRate(Bitcoin, 2_000, 0)
	u.skip(core.DayMillis)
	u.Rounds(5)
	if len(u.returned("btc")) == 0 {
		fee, _, _ := u.State.Quote("btc", u.owner.ID.Address, Num("30000"))
		t.Errorf("30,000 sat stay in the account although the fee is %s sat again: %+v", fee, u.State.Returns(u.id)[0])
	}
}
