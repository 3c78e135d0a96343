package plan_test

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A follower shows the change of a week's payouts, and the attestor examines it ten times a second.
func TestARoundDoesNotDecodeTheAddressOfEachChangeOutput(t *testing.T) {
	const outputs = 1_000
	c := plantest.Running(t)
	change := c.Inflow(c.Open(plantest.WalletOf(t, 1)), "btc", "1000000", "b")
	vault, _ := c.State.Vault(ledger.Bitcoin, address.RolePool)
	c.All(ledger.KindHeight, bitcoinAt(change.Height+500))
	var arrivals []ledger.InflowFact
	for i := range outputs {
		change.ID, change.Address = fmt.Sprintf("%064x:0", i), vault.Address
		arrivals = append(arrivals, change)
	}
	w := plan.World{Self: plantest.IDOf(c.Keys[0]), CaughtUp: true, Seen: map[string]chains.Observations{ledger.Bitcoin: readToTip(c, arrivals...)}}
	if n := testing.AllocsPerRun(1, func() { plan.Attestations(c.State, w) }); n > 5*outputs {
		t.Errorf("a round with %d change outputs allocates %v times", outputs, n)
	}
}
