package sim

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// An account that has had its share holds up no other account (spec: outflows R-11). The auditor must therefore
// not accept another account's queued payout as waiting for a cap.
func TestAuditorDoesNotExcuseAPayoutThatNothingHoldsUp(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) {
		p := &g.Pools[0]
		p.CapHourBps, p.CapDayBps, p.CapHourFloor, p.CapDayFloor = 1, 1, fixed.New(40_000_000), fixed.New(40_000_000)
	})
	whale, bystander := plantest.WalletOf(t, 5), plantest.WalletOf(t, 6)
	for i, w := range []plantest.Wallet{whale, bystander} {
		c.All(ledger.KindInflow, c.Inflow(c.Open(w), "btc", "100000000", fmt.Sprint("block-", i)))
	}
	c.Mine()
	withdraw := func(w plantest.Wallet, sats string) {
		g := c.State.Grammar()
		c.Ask(w, address.Command{
			Action: address.ActionWithdraw, Pool: "btc", Amount: g.Amount("btc", sats), MaxFee: g.Amount("btc", "10000"),
			To: plantest.WalletOf(t, 99).ID,
		})
	}
	withdraw(whale, "30000000")
	c.Tick(1000)
	withdraw(whale, "30000000")
	c.Tick(1000)
	withdraw(bystander, "5000000")
	queued, excused := c.State.Queue.Len(), awaitingCap(c.State)
	c.Tick(1000)
	if queued != 2 || c.State.Queue.Len() != 1 {
		t.Fatalf("setup: %d payouts were queued, and %d after the next tick", queued, c.State.Queue.Len())
	}
	if excused != 1 {
		t.Errorf("the auditor excuses %d of 2 queued payouts, but the ledger plans one of them in its next tick", excused)
	}
}
