package ledger_test

import (
	"runtime"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// fullOfCoins returns a cluster in which MaxPlacements accounts have each been paid a coin by a request with the action.
func fullOfCoins(b *testing.B, action string) custodyCluster {
	c := custodyCluster{seats: seated(b, withCustodians, Soon), alice: BTCWallet(1)}
	c.Broken = true // Checking the whole state after each entry would take longer than the entry.
	lender := c.Open(c.alice)
	for range 20 {
		c.Deposit(lender, "btc", PurposeSupply, "1000000000")
	}
	for i := range MaxPlacements {
		w := BTCWallet(10_000 + i)
		c.Deposit(c.Open(w), "usdt.eth", PurposeSupply, "1200000000")
		c.RefreshFees()
		c.Accepts(w, c.Payout(action, "btc", Decimal(MinPlacementSats), w.ID.Address, "10000"))
		c.Settle()
	}
	c.fundTreasury(1_000_000_000)
	if err := c.State.Check(); err != nil || c.State.Queue.Len() > 0 {
		b.Fatalf("%d payouts are queued, and the check gives %v", c.State.Queue.Len(), err)
	}
	return c
}

// BenchmarkPlacements compares a full table of custodians with as many ordinary loans. It measures the processor time for
// five minutes of accruals and price rounds, at rest and after the blocks that make every custodian's fee due.
func BenchmarkPlacements(b *testing.B) {
	clusters := map[string]custodyCluster{"loans": fullOfCoins(b, address.ActionBorrow), "custodians": fullOfCoins(b, address.ActionTakeCustody)}
	for _, at := range []struct {
		name   string
		blocks uint64
	}{{"rest", 0}, {"fees", PlacementFeeBlocks}} {
		b.Run(at.name, func(b *testing.B) {
			millis := map[string]float64{}
			for name, start := range clusters {
				c := start.Apart()
				c.T, c.Log, c.Emitted = b, nil, nil
				c.Mine(Bitcoin, at.blocks)
				for range 20 {
					c.Refresh()
				}
				if fees := countEvents(c.Emitted, EventCustodianFee); at.blocks > 0 && fees < start.State.Placements.Len() {
					b.Fatalf("only %d fees were paid", fees)
				}
				runtime.GC()
				before := cpu()
				for range b.N {
					s := start.State.View()
					for _, entry := range c.Log {
						s.ExecuteWith(entry, trusting{})
					}
				}
				millis[name] = float64(cpu()-before) / 1e6 / float64(b.N)
				b.ReportMetric(millis[name], name+"-cpu-ms")
			}
			b.ReportMetric(millis["custodians"]/millis["loans"], "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

func countEvents(events []Event, name string) (count int) {
	for _, e := range events {
		if e.Name == name {
			count++
		}
	}
	return count
}
