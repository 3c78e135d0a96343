package sim

import (
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

// TestEscrow15_Simulated has escrow loans while members crash and lie, messages are lost, chains fork and guardians
// fall silent. Its runs have more faults than that of TestLending, and one in three changes the committee all the time.
func TestEscrow15_Simulated(t *testing.T) {
	t.Parallel()
	if few(*seeds) == 0 {
		t.Skip("set COFFER_LONG=1 or -seeds; TestLending has escrow loans in every series")
	}
	var configs []Config
	for i := range uint64(*seeds) {
		configs = append(configs, Config{Seed: *first + i, Steps: *steps, Chains: 2, Escrows: true, lending: i%3 == 2, Churn: i%3 == 1})
	}
	cover(t, configs, func(all Totals) map[string]int {
		t.Logf("%+v", all.Escrows)
		return map[string]int{"granted loan": all.EscrowsGranted, "lapsed loan": all.EscrowsLapsed, "release": all.Releases}
	})
}

func TestEscrow08_SimulatedGuardiansRefuse(t *testing.T) {
	t.Parallel()
	series.LongTest(t, "simulates an hour")
	const patience = ledger.CosignMillis/stepMillis + restSteps
	cover(t, []Config{{Seed: fixedSeed, Steps: *steps, Chains: 2, Escrows: true, lending: true, refusing: true, patience: patience}},
		func(all Totals) map[string]int { return map[string]int{"refund": all.Undone} })
}
