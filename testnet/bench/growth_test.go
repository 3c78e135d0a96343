package bench

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/aging"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// BenchmarkGrowthAttestations measures a round in which the member sees 50 deposits that are not counted yet.
func BenchmarkGrowthAttestations(b *testing.B) {
	for _, transfers := range []int{10_000, 1_000_000} {
		c := plantest.Running(b)
		account := c.Open(plantest.WalletOf(b, 1))
		var seen chains.Observations
		for i := range 50 {
			f := c.Inflow(account, "btc", "1000000", "block")
			f.ID = fmt.Sprint(f.ID, i)
			seen.Inflows = append(seen.Inflows, chains.Seen{Fact: f, Depth: 6})
		}
		if err := aging.AddArchived(c.State, transfers); err != nil {
			b.Fatal(err)
		}
		w := plan.World{Self: plantest.IDOf(c.Keys[0]), Clock: c.State.Millis, Seen: map[string]chains.Observations{ledger.Bitcoin: seen}}
		b.Run(fmt.Sprint(transfers), func(b *testing.B) {
			for b.Loop() {
				if len(plan.Attestations(c.State, w)) < len(seen.Inflows) {
					b.Fatal("the deposits are not attested")
				}
			}
		})
	}
}
