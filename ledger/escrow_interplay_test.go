package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests combine escrow loans with reversed deposits, disaster recoveries, claims and grace periods.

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

// The borrower deposits bitcoin to the account's pool address and claims it, and a reorganization reverses the
// deposit. The escrow's coins must not back the resulting debt, because nothing could collect them for it.
func TestEscrowDoesNotBackTheClaimOfAReversedDeposit(t *testing.T) {
	waiting := waitingEscrow(t)
	waiting.fund(50_000_000)
	for _, l := range []*escrowLoan{waiting, activeEscrow(t)} {
		stray := l.InflowTo(l.id, "btc", ledger.PurposeSupply, "8000000")
		l.All(ledger.KindInflow, stray)
		l.RefreshFees()
		claim := l.State.NextOutflow
		l.wantCode(l.Ask(l.borrower, l.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), l.asLoan), ledger.OK)
		l.Undo(stray)
		l.Rounds(3)
		l.want("the claim", l.StateOf(claim), ledger.Refunded)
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

// All of the collateral goes to the liquidator, so it no longer backs the rest of the debt.
func TestSeizedCollateralDoesNotUnlockClaims(t *testing.T) {
	l := activeEscrow(t)
	l.Deposit(l.id, "btc", ledger.PurposeSupply, "20000000")
	l.price(20_000)
	claim := func() ledger.Code {
		l.RefreshFees()
		return l.Ask(l.borrower, l.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), l.asLoan)
	}
	l.wantCode(claim(), ledger.HasDebt)
	l.wantCode(l.liquidate(), ledger.OK)
	l.wantCode(claim(), ledger.HasDebt)
}

// A borrower repays in an unlisted token by mistake. The account has no supply to pay for its return.
func TestEscrowAccountCanReturnAnUnlistedToken(t *testing.T) {
	l := activeEscrow(t)
	l.repay(25_100)
	l.Deposit(l.id, USDTPool, ledger.PurposeSupply, "500000000") // for the fee
	l.RefreshFees()
	request := func(id ledger.AccountID) address.Command {
		at, _ := l.State.AddressOf(id, ledger.Ethereum, ledger.PurposeRepay)
		_, most, _ := l.State.QuoteReturn(at.Address, USDTPool)
		return address.Command{
			Action: address.ActionReturnToken, From: EthereumPayee(at.Address), Token: "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359", Units: "777",
			To: EthereumPayee(PayeeETH), Pool: USDTPool, MaxFee: l.State.Grammar().Amount(USDTPool, most.String()),
		}
	}
	if code := l.Ask(l.borrower, request(l.id), l.asLoan); code != ledger.OK {
		t.Errorf("the return is %s, although the account has %d USDT to claim", code, inDollars(l.suspended(USDTPool)))
	}
	l.wantCode(l.Ask(l.lender, request(AccountOf(l.Cluster, l.lender))), ledger.OK)
}

// A grace period needs collateral worth 110% of the debt with the bonus. This loan's bonus is 20%, and the pool's is 5%.
func TestGracePeriodOfAnEscrowLoanUsesItsOwnBonus(t *testing.T) {
	l := activeEscrow(t, func(g *ledger.Genesis) { g.Params.EscrowBonus = 12_000 })
	l.Carried(StopProposal("btc", ledger.FlagPaused))
	l.price(29_000)
	l.Voted(LiftProposal("btc", ledger.FlagPaused))
	l.price(29_000)
	if code := l.liquidate(); code != ledger.OK {
		t.Errorf("the liquidation is %s, although the collateral repays only %d of %d USDT", code, 29_000*100/120, l.debt())
	}
}

func TestDueEscrowLoanIsSparedOnlyFor144Blocks(t *testing.T) {
	l := activeEscrow(t, func(g *ledger.Genesis) { g.Params.RepayGraceSec = 3600 })
	l.mineTo(l.terms().Exit - 1)
	f := l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "25100000000")
	l.All(ledger.KindRepaySeen, ledger.RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount})
	l.RefreshFees()
	if code := l.liquidate(); code != ledger.OK {
		t.Errorf("one block before the exit height, a repayment with one confirmation makes the liquidation %s", code)
	}
}
