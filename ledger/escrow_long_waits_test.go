package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// In these tests, an escrow loan waits for the end of a halt, a fork or a disaster recovery.

// The chosen history ends while the escrow is SEIZED. The lost history undid the liquidation, and the liquidator
// borrowed bitcoin against the refund.
func TestDebitInAnotherAssetUndoesASeizedLiquidation(t *testing.T) {
	l := activeEscrow(t)
	w := ETHWallet(5)
	id := l.Open(w)
	l.RefreshFees()
	l.Deposit(id, USDTPool, ledger.PurposeSupply, "26000000000")
	l.price(33_000)
	l.wantCode(l.Ask(w, l.LiquidateEscrow(l.id)), ledger.OK)
	l.RefreshFees()
	rest := l.Payout(address.ActionWithdraw, USDTPool, "0", PayeeETH, "10000000")
	rest.Amount = l.State.Grammar().MaxAmount(USDTPool)
	l.wantCode(l.Ask(w, rest), ledger.OK)
	l.Settle()

	lost := l.lostHistory()
	lost.RunFor(3700)
	lost.wantCode(lost.Ask(w, lost.Payout(address.ActionBorrow, "btc", "30000000", PayeeBTC(3), "10000")), ledger.OK)

	l.beginRecovery()
	debited(l.Cluster, ledger.OutflowAct{Account: id, Asset: "btc", Amount: Num("30000000"), TxID: "lost"})
	if phase := l.Escrow(l.id).Phase; phase != ledger.EscrowActive {
		t.Errorf("the escrow is %s after the debit", phase)
	}
	l.price(33_000)
	l.finishRecovery()
	l.RunFor(3700)
	if loss := l.writtenOff(id, "btc"); !loss.IsZero() {
		t.Errorf("%s sat of the liquidator's debt were written off, and the liquidator keeps %d USDT",
			loss, inDollars(LendingOf(l.State).SuppliedIn(id, USDTPool)))
	}
}

// The borrower sends the quoted amount with its extra day's interest before the loan is due. A halt delays the sweep.
func TestQuotedRepaymentProtectsADueLoanThroughoutAHalt(t *testing.T) {
	series.LongTest(t, "simulates two weeks")
	l := activeEscrow(t)
	l.mineTo(l.terms().Due() - 10)
	l.RefreshFees()
	now, _ := l.State.FullRepay(l.id, USDTPool, 0)
	tomorrow, _ := l.State.FullRepay(l.id, USDTPool, 86_400)
	amount := Must(fixed.Add(l.State.QuoteRepayment(l.id, USDTPool, nil).Send, Must(fixed.Sub(tomorrow, now))))
	l.halt()
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, amount.String()))
	l.Mine(ledger.Ethereum, 12)
	for day := uint64(1); day < 15; day++ {
		l.RunFor(86_400)
		l.mineTo(l.terms().Due() + 144*day)
		l.price(50_000)
		if l.liquidate() == ledger.OK {
			c := l.Escrow(l.id).Collection
			t.Fatalf("on day %d, %d USD of bitcoin are seized for a debt of %s units, although %s were sent on time", day, c.Sats*50_000/1e8, c.Debt, amount)
		}
	}
}

// The loan's payout is queued when a recovery of two days begins, and the treasury is too small to waive its interest.
// From protocol version 6 on, it bears none.
func TestLongRecoveryLeavesOnlyTheInterestOfALoanThatWasNeverPaid(t *testing.T) {
	l := waitingEscrow(t)
	l.anchor = l.fund(100_000_000)
	l.RefreshFees()
	l.Some(1, ledger.KindPause, ledger.Pause{Seconds: 5})
	l.acknowledge()
	l.Tick(1000)
	l.beginRecovery()
	l.RunFor(2 * 86_400)
	l.Mine(ledger.Bitcoin, 2*144)
	l.finishRecovery()
	l.RefreshFees()
	l.Settle()
	e := l.Escrow(l.id)
	l.want("the payout", l.StateOf(e.Outflow), ledger.Refunded)
	if !l.State.Has(core.UnpaidEscrows) {
		l.want("the debt", l.debt(), map[bool]int{false: 5, true: 13}[l.State.Has(ledger.FixedRates)])
		l.repay(100)
	}
	l.want("the phase", l.Escrow(l.id).Phase, ledger.EscrowClosed)
	l.want("permits", l.permitsIfAsked(), 1)
}

// One of two lenders withdraws as soon as the halt that has postponed a write-off is lifted.
func TestLenderCannotEscapeThePostponedWriteOffOfAnEscrowLoan(t *testing.T) {
	l := activeEscrow(t)
	w := ETHWallet(5)
	l.RefreshFees()
	l.Deposit(l.Open(w), USDTPool, ledger.PurposeSupply, "26000000000")
	l.beginRecovery()
	l.finishRecovery()
	l.spend(l.anchor.ID, "collection")
	l.RunFor(600)
	withdraw := func() ledger.Code {
		return l.Ask(w, l.Payout(address.ActionWithdraw, USDTPool, "25900000000", PayeeETH, "10000000"))
	}
	during := withdraw()
	lift := LiftProposal("", ledger.FlagHalt)
	lift.Halt = l.State.OutflowsHalt
	l.Carried(lift)
	for i := 0; i < 60 && l.State.OutflowsHalt != ""; i++ {
		l.Tick(1000)
	}
	after := withdraw()
	l.price(50_000)
	if during == ledger.OK || after == ledger.OK {
		t.Errorf("the withdrawal at par is %s during the halt and %s after it, and the other lender is left with %d USDT", during, after, l.lenderHas())
	}
}

// The collection of a lost history has confirmed below the exit height. Members attest the tip before the spend.
func TestExitHeightDoesNotRefundACollectionOfALostHistory(t *testing.T) {
	l := seizedEscrow(t)
	spend := ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: l.anchor.ID, TxID: l.Escrow(l.id).Collection.TxID, Height: l.tip() + 1, Block: "block-x"}
	l.beginRecovery()
	l.mineTo(l.terms().Exit)
	l.All(ledger.KindForeign, spend)
	l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 0)
}

func TestLoanWhoseOnlyCoinNeverReturnsIsWrittenOffAtTheExitHeight(t *testing.T) {
	l := activeEscrow(t)
	l.Undo(l.anchor)
	l.mineTo(l.terms().Due())
	l.price(50_000)
	l.want("written off while the coin may return", l.writtenOff(l.id, USDTPool), 0)
	l.mineTo(l.terms().Exit)
	l.price(50_000)
	interest := map[bool]uint64{true: 370}[l.State.Has(ledger.FixedRates)] // Blocks have passed, but no time.
	l.about("written off", inDollars(l.writtenOff(l.id, USDTPool)), 25_000+interest)
}

func TestLiquidationThatStoodStillBeyondTheExitHeightIsRefundedOnce(t *testing.T) {
	l := seizedEscrow(t)
	l.beginRecovery()
	l.finishRecovery()
	l.halt()
	l.mineTo(l.terms().Exit)
	l.RunFor(3700)
	l.wantPhase(ledger.EscrowSeized)
	lift := LiftProposal("", ledger.FlagHalt)
	lift.Halt = l.State.OutflowsHalt
	l.Carried(lift)
	for i := 0; i < 60 && l.State.OutflowsHalt != ""; i++ {
		l.Tick(1000)
	}
	l.mineTo(l.tip() + 1)
	l.wantPhase(ledger.EscrowExpired)
	l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 1)
	l.about("written off", inDollars(l.writtenOff(l.id, USDTPool)), 25_000)
}
