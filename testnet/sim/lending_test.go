package sim

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

// Every lending action succeeds at least once and passes the audit. The first run lists Solana
// and the Internet Computer by vote, and has escrow loans.
func TestLending(t *testing.T) {
	t.Parallel()
	series.LongTest(t, "needs a run of full length to reach a write-off")
	configs := []Config{{Seed: 2, Steps: *steps, Escrows: true, lending: true}}
	for i := range uint64(max(*seeds-2, 0)) { // only when more seeds than the default are requested
		configs = append(configs, Config{Seed: *first + 200 + i, Steps: *steps, lending: true})
	}
	cover(t, configs, func(all Totals) map[string]int {
		t.Logf("%+v", all.Escrows)
		return map[string]int{
			"liquidation": all.Liquidations, "write-off": all.WriteOffs, "locked bond": all.BondsLocked, "listing": all.Listed,
			"opened loan": all.LoansOpened, "granted loan": all.LoansGranted, "returned loan": all.LoansReturned,
			"request beyond the maximum LTV": all.Codes[ledger.MaxLTV],
			"repaid escrow loan":             all.EscrowsRepaid, "release": all.Releases, "collection": all.Collections,
		}
	})
}

// Each mistake changes what the auditor is told of a command, and the auditor must object.
func TestPlantedLendingMistakesAreFound(t *testing.T) {
	series.LongTest(t, "makes a series of simulator runs")
	t.Parallel()
	for name, c := range map[string]struct {
		event  string
		change func(*ledger.Event)
		want   string
	}{
		"a liquidator repays too little": {ledger.EventLiquidated, func(e *ledger.Event) { e.Amount = "1" }, "exceeds the bonus"},
		"a loan has no collateral":       {"loan-opened", func(e *ledger.Event) { e.Name = "loan-granted" }, "with 0 of"},
		"collateral is returned early":   {"loan-opened", func(e *ledger.Event) { e.Name = "loan-returned" }, "could still be"},
	} {
		t.Run(name, func(t *testing.T) {
			booked := func(r *ledger.Result) {
				for i := range r.Events {
					if r.Events[i].Name == c.event {
						c.change(&r.Events[i])
					}
				}
			}
			_, err := Run(Config{Seed: 1, Steps: 900, lending: true, mistakes: mistakes{booked: booked}})
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}
