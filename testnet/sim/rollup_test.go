package sim

import (
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger/address"
)

// TestRollup runs Ethereum beside a rollup, whose data fee moves and whose sequencer has outages, while
// clients also have unlisted tokens returned. At rest the books must match both chains to the wei.
func TestRollup(t *testing.T) {
	series.LongTest(t, "makes a series of simulator runs")
	t.Parallel()
	for kind, seed := range map[string]uint64{address.KindOP: fixedSeed, address.KindNitro: fixedSeed + 3} {
		t.Run(kind, func(t *testing.T) {
			configs := []Config{{Seed: seed, Steps: long(*steps), Chains: 2, Rollup: kind}}
			for i := range uint64(few(*seeds)) {
				configs = append(configs, Config{Seed: *first + i, Steps: long(*steps), Chains: 2, Rollup: kind})
			}
			cover(t, configs, func(all Totals) map[string]int {
				t.Logf("%+v", all.Networks)
				counts := map[string]int{
					"deposit on the rollup": all.RollupCredited, "payout on the rollup": all.RollupPaid, "outage": all.Outages,
					"returned token": all.TokensReturned, "failed return": all.ReturnsFailed,
				}
				if kind == address.KindOP {
					counts["data fee above its reserve"] = all.ExcessFees
				}
				if len(configs) > 1 {
					counts["payout on another chain during an outage"] = all.PaidDuringOutage
				}
				return counts
			})
		})
	}
}
