package ledger_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// In these tests, a history that is lost in a disaster has taken an escrow loan further than the chosen one.

// adoptState begins a disaster recovery with the state as it is.
func (l *escrowLoan) adoptState() {
	cert := ledger.Certificate{Approval: l.State.QuenchApproval(Must(l.State.AfterQuench(nil)))}
	for _, k := range l.Keys[:3] {
		cert.Signatures = append(cert.Signatures, ledger.SignApproval(k, cert.Approval))
	}
	Must(l.State.Quench(cert, nil))
}

// beginRecovery also refreshes the key shares.
func (l *escrowLoan) beginRecovery() {
	l.adoptState()
	l.Tick(2000)
	l.ActivateNext()
	l.ProveKeys()
}

func (l *escrowLoan) finishRecovery() {
	l.T.Helper()
	for round := 0; l.State.Quenching(); round++ {
		if round == 60 {
			l.T.Fatalf("the recovery does not end: %s", l.State.QuenchWaits())
		}
		for _, b := range l.Payments() {
			how := ledger.OutcomePaid
			if b.Newest().Cancels() {
				how = ledger.OutcomeSelf
			}
			final := l.FinalFact(b, how)
			l.Mine(b.Chain, 12)
			l.All(ledger.KindFinal, final)
		}
		l.RefreshFees()
		l.Mine(ledger.Bitcoin, 1)
		l.Tick(1000)
	}
}

// permitsIfAsked signs the escrow's open batch, if the members would, and counts the permits.
func (l *escrowLoan) permitsIfAsked() int {
	l.Tick(16_000)
	if signed, err := l.EscrowSignatures(l.id); err == nil {
		l.Some(1, ledger.KindEscrowSigned, signed)
	}
	return l.permits()
}

func (l *escrowLoan) writtenOff(id ledger.AccountID, pool string) (sum fixed.Int) {
	for _, e := range l.Emitted {
		if e.Name == ledger.EventWrittenOff && e.Account == id && e.Asset == pool {
			sum = Must(fixed.Add(sum, Num(e.Amount)))
		}
	}
	return sum
}

// lostHistory returns a copy of the loan's cluster, whose further log entries the original never sees.
func (l *escrowLoan) lostHistory() *escrowLoan {
	c, lost := *l.Cluster, *l
	c.State, c.Log, c.Emitted = l.State.View(), slices.Clone(l.Log), nil
	lost.Cluster = &c
	return &lost
}

// The chosen history ends while the loan's payout is queued. In the lost history the borrower cancels the payout and
// gets a permit, which stays valid.
func TestEscrowLoanIsNotPaidAfterALostHistoryPermittedItsCoins(t *testing.T) {
	l := waitingEscrow(t)
	l.fund(100_000_000)
	l.RefreshFees()
	l.Some(1, ledger.KindPause, ledger.Pause{Seconds: 5}) // An outflow cap or a high network fee queues it too.
	l.acknowledge()
	l.Tick(1000)
	l.wantPhase(ledger.EscrowActive)
	payout := l.Escrow(l.id).Outflow
	l.want("the payout", l.StateOf(payout), ledger.Queued)

	lost := l.lostHistory()
	lost.wantCode(lost.Ask(l.borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: payout}, lost.asLoan), ledger.OK)
	lost.Tick(6_000)
	lost.want("permits of the lost history", lost.permitsIfAsked(), 1)

	l.beginRecovery()
	l.finishRecovery()
	l.RefreshFees()
	l.Settle()
	if l.StateOf(payout) == ledger.Paid {
		t.Errorf("%d USDT were paid out against a coin for which the borrower holds a valid permit", l.debt())
	}
	l.wantPhase(ledger.EscrowClosed)
}

// The chosen history ends while the escrow is SEIZED. The lost history undid the liquidation, and paid the refund out.
func TestLiquidatorCannotCollectWithARefundThatALostHistoryPaid(t *testing.T) {
	l := activeEscrow(t)
	w := ETHWallet(5)
	id := l.Open(w)
	l.RefreshFees()
	l.Deposit(id, USDTPool, ledger.PurposeSupply, "26000000000")
	l.price(33_000)
	l.wantCode(l.Ask(w, l.LiquidateEscrow(l.id)), ledger.OK)

	lost := l.lostHistory()
	lost.RunFor(3700)
	lost.wantCode(lost.Ask(w, lost.Payout(address.ActionWithdraw, USDTPool, "25000000000", PayeeETH, "10000000")), ledger.OK)

	l.beginRecovery()
	l.RunFor(2 * 3600) // The guardians' hour is over.
	for i := range 2 {
		l.wantCode(l.Say(0, ledger.KindCosign, l.Cosignature(l.id, i)), ledger.Halted)
	}
	debited(l.Cluster, ledger.OutflowAct{Account: id, Asset: USDTPool, Amount: Num("25000000000"), TxID: "lost"})
	l.RunFor(60)
	l.wantPhase(ledger.EscrowActive)
	l.want("written off", l.writtenOff(id, USDTPool), 0)
}

// The lost history recorded the coin, paid the loan and received a small repayment. The members debit the account
// before a rescan has found the coin again.
func TestDebitedEscrowGetsNoPermitForACoinThatIsRecordedLater(t *testing.T) {
	l := waitingEscrow(t)
	l.beginRecovery()
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "100000000"))
	debited(l.Cluster, ledger.OutflowAct{Account: l.id, Asset: USDTPool, Amount: Num("25000000000"), TxID: "lost"})
	l.fund(100_000_000)
	l.finishRecovery()
	if permits := l.permitsIfAsked(); permits > 0 {
		t.Errorf("the borrower keeps the loan and gets %d permits, and %d USDT were written off", permits, inDollars(l.writtenOff(l.id, USDTPool)))
	}
}

// The lost history granted and paid a loan that is WAITING in the chosen history, and the members debit it.
func TestEscrowOfALoanThatALostHistoryPaidIsNotReleased(t *testing.T) {
	l := waitingEscrow(t)
	l.fund(100_000_000)
	l.beginRecovery()
	debited(l.Cluster, ledger.OutflowAct{Account: l.id, Asset: USDTPool, Amount: Num("25000000000"), TxID: "lost"})
	l.want("permits before the recovery ends", l.permits(), 0)
	l.finishRecovery()
	if permits := l.permitsIfAsked(); permits > 0 {
		t.Errorf("the borrower keeps the loan and gets %d permits: the debt is %d USDT, %d USDT were written off, and the lender has %d",
			permits, l.debt(), inDollars(l.writtenOff(l.id, USDTPool)), l.lenderHas())
	}
	l.wantPhase(ledger.EscrowActive)
	l.about("the debt", l.debt(), 25_000)
	l.repay(25_100)
	l.want("permits after the repayment", l.permitsIfAsked(), 1)
}

// The recovery ends while the vote to debit the account is still open.
func TestCancelledEscrowGetsNoPermitBeforeTheVoteOnItsDebit(t *testing.T) {
	for voters, permits := range map[int]int{1: 1, 2: 0} {
		l := waitingEscrow(t)
		l.fund(100_000_000)
		l.beginRecovery()
		p := ActProposal(ledger.ProposeDebit, ledger.OutflowAct{Account: l.id, Asset: USDTPool, Amount: Num("25000000000"), TxID: "lost"})
		l.wantCode(l.Propose(0, p), ledger.OK)
		if voters > 1 {
			l.wantCode(l.Yes(1, p), ledger.OK)
		}
		l.finishRecovery()
		l.want("permits", l.permitsIfAsked(), permits)
	}
}

// The chosen history ends while the escrow is SEIZED. The lost history completed the collection, which confirms.
func TestLiquidatorIsNotRefundedForACollectionOfALostHistory(t *testing.T) {
	l := seizedEscrow(t)
	c := *l.Escrow(l.id).Collection
	l.beginRecovery()
	l.RunFor(3700)
	l.want("the recovery is in progress", l.State.Quenching(), true)
	l.spend(l.anchor.ID, c.TxID)
	l.want("ending", l.Escrow(l.id).Ending, ledger.EscrowEndCollected)
	if refunds, lost := len(l.events(ledger.EventEscrowRefunded)), l.writtenOff(l.id, USDTPool); refunds > 0 && !lost.IsZero() {
		t.Errorf("the liquidator received %d sat and %d refund, and %d USDT were written off for lenders to bear", c.Sats, refunds, inDollars(lost))
	}
}

// The lost history paid out a lender's whole supply. During the recovery, when no payout can be made, the lender
// spends the same supply on a collection.
func TestCollectionCannotOutrunADebitDuringTheRecovery(t *testing.T) {
	l := activeEscrow(t)
	w := ETHWallet(5)
	id := l.Open(w)
	l.RefreshFees()
	l.Deposit(id, USDTPool, ledger.PurposeSupply, "26000000000")
	l.beginRecovery()
	l.RunFor(3600)
	l.price(27_500)
	l.wantCode(l.Ask(w, l.LiquidateEscrow(l.id)), ledger.Halted)
	l.finishRecovery()
	l.price(27_500)
	l.wantCode(l.Ask(w, l.LiquidateEscrow(l.id)), ledger.OK)
}

// attestLostRepayment attests a full repayment, lifts any halt and ends the recovery. Lenders must then be whole.
func (l *escrowLoan) attestLostRepayment() {
	l.T.Helper()
	l.RunFor(600)
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "25100000000"))
	if halt := l.State.OutflowsHalt; halt != "" {
		lift := LiftProposal("", ledger.FlagHalt)
		lift.Halt = halt
		l.Carried(lift)
	}
	l.finishRecovery()
	l.RunFor(3700)
	l.RefreshFees()
	l.Settle()
	l.RunFor(90_000) // The repayment is swept and credited.
	l.RefreshFees()
	l.Settle()
	if has := l.lenderHas(); has < 99_900 || inDollars(l.suspended(USDTPool)) > 100 {
		l.T.Errorf("the loan was repaid in full, but %d USDT were written off, the lender has %d, and the borrower can claim %d",
			inDollars(l.writtenOff(l.id, USDTPool)), has, inDollars(l.suspended(USDTPool)))
	}
}

// The chosen history ends while the escrow is SEIZED. In the lost history the liquidation timed out, and the borrower
// repaid the loan and released the coin.
func TestLostRepaymentOfASeizedLoanIsNotReturnedAfterItsRelease(t *testing.T) {
	l := seizedEscrow(t)
	lost := l.lostHistory()
	lost.RunFor(3700)
	lost.repay(25_100)
	lost.want("permits of the lost history", lost.permitsIfAsked(), 1)

	l.beginRecovery()
	l.spend(l.anchor.ID, "release")
	l.attestLostRepayment()
}

// The members attest the release only after the recovery has ended, so it is the release that halts payouts.
func TestLostRepaymentIsNotReturnedIfItsReleaseCausesTheHalt(t *testing.T) {
	l := activeEscrow(t)
	l.beginRecovery()
	l.finishRecovery()
	l.spend(l.anchor.ID, "release")
	l.want("payouts are halted", l.State.OutflowsHalt != "", true)
	l.attestLostRepayment()
}

// Bitcoin passes the exit height during the recovery, before the members have attested the repayment.
func TestLostRepaymentIsNotReturnedAtTheExitHeight(t *testing.T) {
	l := activeEscrow(t)
	l.beginRecovery()
	l.spend(l.anchor.ID, "release")
	tip, _ := l.State.Tips.Get(ledger.Bitcoin)
	l.Mine(ledger.Bitcoin, l.Escrow(l.id).Contract.Terms.Exit-tip.Height)
	l.attestLostRepayment()
}

func TestLostRepaymentOfAnActiveLoanReachesItsLenders(t *testing.T) {
	l := activeEscrow(t)
	l.beginRecovery()
	l.spend(l.anchor.ID, "release")
	l.attestLostRepayment()
}

func TestLoanWhoseCoinALostHistorySpentIsWrittenOffAfterTheHalt(t *testing.T) {
	l := activeEscrow(t)
	l.beginRecovery()
	l.spend(l.anchor.ID, "collection")
	l.RunFor(600)
	l.wantPhase(ledger.EscrowExpired)
	l.about("the debt", l.debt(), 25_000)
	lift := LiftProposal("", ledger.FlagHalt)
	lift.Halt = l.State.OutflowsHalt
	l.Carried(lift)
	l.finishRecovery()
	l.price(50_000)
	l.about("written off", inDollars(l.writtenOff(l.id, USDTPool)), 25_000)
}
