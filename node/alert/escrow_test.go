package alert

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestRuleAboutEverybodyIncludesEscrowLoans(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	e, _ := engine(t, apitest.NewWithKeys(t), Rule{Kind: HealthBelow, Account: "*", Threshold: "1", URL: newHook(t, nil).URL})
	w := e.rules[0]
	l.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: l.Record().Contract.Terms.Due(), Hash: "b"}})
	l.Settle(l.Payment(), ledger.OutcomePaid)
	for i, step := range []struct {
		dollars uint64
		alerts  int
	}{{50_000, 0}, {33_000, 1}, {32_000, 1}} {
		l.Price(step.dollars)
		if e.everybody(w, l.State); len(w.queue) != step.alerts {
			t.Fatalf("step %d: %d alerts, want %d", i, len(w.queue), step.alerts)
		}
	}
	if a := <-w.queue; a.Account != l.ID {
		t.Errorf("the alert is %+v", a)
	}
}
