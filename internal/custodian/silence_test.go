package custodian_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// One member withholds its signature of the key notice. The nodes still confirm the recall and its deadline.
func TestARecallIsReportedWithoutAVerifiedRepayAddress(t *testing.T) {
	s := newScene(t).keep().withOtherNodes()
	s.RekeyUnannounced()
	for i := range 3 {
		s.SignKeyNotice(i)
	}
	for range 6 {
		s.Wait(0)
		s.Mine(ledger.Bitcoin, 6)
		s.Settle()
	}
	output := func() string {
		e, err := s.keeper.Round(t.Context())
		return fmt.Sprint(e.Text, e.Placement != nil, err)
	}
	kept := output()
	s.recall()
	if due := output(); s.placement().Phase == ledger.PlacementDue && due == kept {
		t.Errorf("the recall does not change the output: %s", due)
	}
}

// The account's own supply has repaid most of the debt, so the ledger's 5% of the debt is far less than 4% of the coin.
func TestAStrangersDustIsNotMistakenForTheReturn(t *testing.T) {
	s := newScene(t).withOtherNodes()
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeSupply, 9_600_000)
	s.Wait(0)
	s.keeper.MaxSats = 10_000_000
	s.keep().recall()
	at, _ := s.View().AddressOf(s.keeper.Account, ledger.Bitcoin, ledger.PurposeRepay)
	var last custodian.Event
	for s.placement().Phase == ledger.PlacementDue { // A new gift is in a block whenever the last one is credited.
		s.Note(nil, nil, map[ledger.AccountID][]client.Sighting{s.keeper.Account: {
			{Chain: ledger.Bitcoin, Address: at.Address, Asset: "btc", Amount: "546", TxID: "ab"},
		}})
		if last = s.next(); len(s.paid) > 0 || last.Kind == custodian.Warning {
			return
		}
		s.Wait(4 * time.Minute)
		s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, 546)
	}
	t.Errorf("the placement is %s with a debt of %s sat, and nothing was paid, but the daemon says: %s", s.placement().Phase, last.Placement.Owed, last.Text)
}
