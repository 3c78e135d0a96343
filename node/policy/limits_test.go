package policy

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestLimitsAreSummedForEachTimeOfDrawing(t *testing.T) {
	c, batch := plantest.Paying(t) // It draws 40,000,000 satoshi.
	w, g := plantest.WalletOf(t, 7), c.State.Grammar()
	c.All(ledger.KindInflow, c.Inflow(c.Open(w), "btc", "100000000", "block-2"))
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 230, Hash: "c"}})
	c.Tick(1000)
	batch.Outflows = append(batch.Outflows, c.State.NextOutflow)
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount("btc", "10000000"), Pool: "btc", To: w.ID, MaxFee: g.Amount("btc", "10000"),
	})
	c.Tick(1000)

	for _, l := range []Limit{{Asset: "btc", Hour: "49999999"}, {Asset: "btc", Day: "49999999"}} {
		if why := OverLimit(c.State, batch, []Limit{l}); !strings.Contains(why, "50000000 btc") {
			t.Errorf("with %+v, the answer is %q", l, why)
		}
	}
	if why := OverLimit(c.State, batch, []Limit{{Asset: "btc", Hour: "50000000", Day: "50000000"}}); why != "" {
		t.Error(why)
	}
}
