package client_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// Under a target health factor the bot liquidates once, reports what was really repaid, and
// then leaves the borrower alone.
func TestLiquidatorStopsAtTheTarget(t *testing.T) {
	h := newHunt(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Params.TargetHF = fixed.MustParse("1100000000000000000") }))
	h.lend(60_000)
	alice := h.borrower(30_000, map[string]uint64{"btc": 100_000_000})
	h.feed("usdt.eth", 60_000_000_000)
	h.fall(37_000)
	h.believed()
	before := h.owed(alice)
	took, skips := h.round()
	if len(took) != 1 || len(skips) != 0 || !near(bigInt(t, took[0].Repaid), before-h.owed(alice), 1_000) {
		t.Fatalf("took %+v, skipped %v; the debt fell by %d", took, skips, before-h.owed(alice))
	}
	if health, _ := h.View().Health(alice); ledger.DisplayHF(health.HF) != "1.10" {
		t.Errorf("health factor %s", ledger.DisplayHF(health.HF))
	}
}
