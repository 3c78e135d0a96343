package history

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The event names the bond's owner, but the payment leaves the bond's own account.
func TestABondPaymentIsNotNamedAfterTheLossThatItCovers(t *testing.T) {
	bond, owner, borrower := account(0), account(1), account(2)
	change := HoldingChange{Account: bond, Asset: "btc", SupplyIndex: ray.String(), BorrowIndex: ray.String()}
	change.Before.SupplyShares = "1000"
	for _, loss := range []string{ledger.EventEscrowUndone, ledger.EventWrittenOff} {
		r := Record{Tracked: true, Holdings: []HoldingChange{change}, Entries: []Entry{
			{Event: ledger.Event{Name: loss, Account: borrower, Asset: "btc", Amount: "1000"}},
			{Event: ledger.Event{Name: "bond-paid", Account: owner, Asset: "btc", Amount: "1000"}},
		}}
		if got := r.movements(bond); len(got) != 1 || got[0].Kind != "bond-paid" {
			t.Errorf("after %s, the movements are %+v", loss, got)
		}
	}
}
