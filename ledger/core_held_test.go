package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A deposit whose block was reorganised away after it counted makes its sweep
// revert. It must hold up no other deposit, burn gas twice at most, and stay
// visible: it may be a token that refuses for a while.
func TestPhantomDepositIsHeld(t *testing.T) {
	c := Running(t, UnderRules(min(*InitialVersion, 2))) // later rules give no deposit up: TestRevertedSweepsEnd
	id := c.Open(ETHWallet(5))
	phantom := c.InflowTo(id, "usdt.eth", PurposeSupply, "500000000")
	c.All(KindInflow, phantom)
	real := c.InflowTo(id, "usdt.eth", PurposeSupply, "700000000")
	c.All(KindInflow, real)

	reverted, sweeps := 0, 0
	for range 40 {
		c.Tick(5_000)
		for _, b := range c.Payments() {
			o := At(&c.State.Outflows, b.Outflows[0])
			if o.Kind != OutflowSweep {
				c.Pay(b)
				continue
			}
			sweeps++
			if len(o.Carries) == 1 && o.Carries[0] == real.ID {
				c.Pay(b)
				continue
			}
			reverted++ // it moves more than is there
			c.All(KindSpent, c.SpentFact(b))
			c.Mine(b.Chain, 12)
			c.All(KindFinal, c.FinalFact(b, OutcomeReverted))
		}
	}
	if got := At(&c.State.Inflows, real.ID).State; got != InflowCredited || LendingOf(c.State).SupplyShares(id, "usdt.eth") != Num("700000000") {
		t.Errorf("the real deposit is in state %d", got)
	}
	if got := At(&c.State.Inflows, phantom.ID); got.State != InflowHeld || got.Reverts != 2 {
		t.Errorf("the phantom: %+v", got)
	}
	if reverted != 2 || sweeps != 3 || c.State.Waiting.Len() != 0 {
		t.Errorf("%d sweeps, %d reverted, %d waiting", sweeps, reverted, c.State.Waiting.Len())
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}
