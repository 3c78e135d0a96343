package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// In these tests, a liquidator is debited or defaults while their collection is open.

// The lost history signed the collection, and made an unrelated payout that the liquidator could afford.
func TestAffordableDebitDoesNotRefundACollectionOfALostHistory(t *testing.T) {
	deposit := func(l *escrowLoan, id ledger.AccountID) {
		l.RefreshFees()
		l.Deposit(id, "btc", ledger.PurposeSupply, "10000000")
	}
	for name, prepare := range map[string]func(*escrowLoan, ledger.AccountID){
		"a withdrawal": deposit,
		"a loan":       func(*escrowLoan, ledger.AccountID) {},
		"a claim": func(l *escrowLoan, id ledger.AccountID) {
			l.Carried(ledger.Proposal{Kind: ledger.ProposeStop, Text: "because", Pool: "btc", Flag: ledger.FlagFrozen})
			deposit(l, id)
			l.want("the deposit is suspended", Has(&l.State.Suspense, id+"/btc"), true)
		},
		"a second loan": func(l *escrowLoan, _ ledger.AccountID) {
			deposit(l, l.Open(ETHWallet(5)))
			l.price(50_000)
			l.RefreshFees()
			l.wantCode(l.Ask(l.lender, l.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(3), "10000")), ledger.OK)
			l.Settle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := activeEscrow(t)
			liquidator := AccountOf(l.Cluster, l.lender)
			prepare(l, liquidator)
			l.price(33_000)
			l.wantCode(l.liquidate(), ledger.OK)
			collection := l.Escrow(l.id).Collection.TxID
			l.beginRecovery()
			debited(l.Cluster, ledger.OutflowAct{Account: liquidator, Asset: "btc", Amount: Num("100000"), TxID: "lost"})
			l.spend(l.anchor.ID, collection)
			l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 0)
			l.want("the ending", l.Escrow(l.id).Ending, ledger.EscrowEndCollected)
		})
	}
}

// defaultingLiquidator has an account supply 125,000 USDT, borrow 1.8 BTC and liquidate the escrow for 25,000 USDT.
// Bitcoin then rises to the given price, and the account loses all of its supply.
func defaultingLiquidator(t *testing.T, price uint64) (*escrowLoan, ledger.AccountID) {
	t.Helper()
	l, w := activeEscrow(t), ETHWallet(5)
	id := l.Open(w)
	l.RefreshFees()
	l.Deposit(AccountOf(l.Cluster, l.lender), "btc", ledger.PurposeSupply, "500000000")
	l.Deposit(id, USDTPool, ledger.PurposeSupply, "125000000000")
	l.price(33_000)
	l.RefreshFees()
	l.wantCode(l.Ask(w, l.Payout(address.ActionBorrow, "btc", "180000000", PayeeBTC(3), "10000")), ledger.OK)
	l.Settle()
	l.price(33_000)
	l.wantCode(l.Ask(w, l.LiquidateEscrow(l.id)), ledger.OK)
	l.price(price)
	g := l.State.Grammar()
	l.wantCode(l.Ask(l.lender, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(id)), Pool: "btc", Amount: g.MaxAmount("btc"),
		CollateralPool: USDTPool, MaxFee: g.Amount(USDTPool, "0"),
	}), ledger.OK)
	l.want("the liquidator has supply", LendingOf(l.State).HasFinalSupply(id), false)
	l.wantPhase(ledger.EscrowSeized)
	return l, id
}

// The loss is booked in the same log entry, so that no lender can withdraw before it.
func TestDebtThatAnOpenCollectionCoversIsWrittenOffOnceItIsSigned(t *testing.T) {
	for name, sign := range map[string]func(*escrowLoan){
		"by the guardians":  (*escrowLoan).cosign,
		"in a lost history": func(l *escrowLoan) { l.spend(l.anchor.ID, l.Escrow(l.id).Collection.TxID) },
	} {
		t.Run(name, func(t *testing.T) {
			l, id := defaultingLiquidator(t, 60_000)
			l.price(60_000)
			owed := LendingOf(l.State).OwedIn(id, "btc")
			l.want("the debt remains", !owed.IsZero() && l.writtenOff(id, "btc").IsZero(), true)
			sign(l)
			l.want("the debt is written off", !l.writtenOff(id, "btc").Less(owed), true)
		})
	}
}

func TestRefundOfASignedCollectionServesItsLiquidatorsLoss(t *testing.T) {
	l, id := defaultingLiquidator(t, 100_000)
	l.cosign()
	l.mineTo(l.terms().Exit + 1)
	l.spend(l.anchor.ID, "exit")
	l.price(100_000)
	l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 1)
	l.want("the liquidator's USDT", inDollars(LendingOf(l.State).SuppliedIn(id, USDTPool)), uint64(0))
}

// The liquidator repays the covered debt, so the loss has the only claim on what the collection may return.
func TestOpenCollectionServesItsLiquidatorsBookedLoss(t *testing.T) {
	for name, refunded := range map[string]bool{"refunded": true, "collected": false} {
		t.Run(name, func(t *testing.T) {
			l, id := defaultingLiquidator(t, 100_000)
			sats, _ := LendingOf(l.State).OwedIn(id, "btc").Uint64()
			l.about("the covered debt in dollars", sats*100_000/1e8, 25_000)
			l.RefreshFees()
			l.Deposit(id, "btc", ledger.PurposeRepay, "25100000")
			if refunded {
				l.RunFor(3700)
				l.price(100_000)
			} else {
				l.collect()
			}
			l.want("funds were recovered", len(l.events(ledger.EventLossRecovered)) > 0, refunded)
			l.want("the liquidator's USDT", inDollars(LendingOf(l.State).SuppliedIn(id, USDTPool)), uint64(0))
			l.want("the account awaits funds", LendingOf(l.State).AwaitsRecovery(id), false)
		})
	}
}
