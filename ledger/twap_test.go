package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// A price that is led away in small steps raises no suspicion and an alert, and
// the alert changes nothing else (spec: lending §12.5).
func TestTWAPAlert(t *testing.T) {
	c := Running(t)
	step := func(price string) (alerts int) {
		r := nextRound(c)
		for i := range 3 {
			for _, e := range eventsOf(c, i, []PriceReport{{Asset: "btc", Round: r, Price: Num(price), Observed: c.State.Millis}}) {
				if e.Name == "price-alert" {
					alerts++
				}
			}
		}
		return alerts
	}
	at := func() Price { return At(&c.State.Prices, "btc") }
	for range 130 {
		if step("5000000000000") != 0 {
			t.Fatal("an alert at rest")
		}
	}
	if got := len(At(&c.State.Rounds, "btc").Past); got != lending.MaxPastRounds {
		t.Fatalf("%d rounds kept", got)
	}
	if step("4875000000000") != 0 || at().TWAP != Num("5000000000000") {
		t.Fatalf("2.5 %% to the unit is an alert: %+v", at())
	}
	if bps, ok := at().FromTWAP(); !ok || bps != 250 {
		t.Errorf("%d bps from the average", bps)
	}
	if step("4857500000000") != 1 || at().Alert != c.State.Millis { // 2.85 %, as on 2026-03-10
		t.Fatalf("no alert: %+v", at())
	}
	since := at().Alert
	if step("4857500000000") != 0 || at().Alert != since {
		t.Errorf("an alert that goes on is said once: %+v", at())
	}
	if p := at(); p.Suspect != 0 || p.Low != Num("4857500000000") {
		t.Errorf("an alert changed the price: %+v", p)
	}
	if step("5000000000000") != 0 || at().Alert != 0 {
		t.Errorf("an alert that is over: %+v", at())
	}
	c.State.Params.TWAPAlertBps = 0
	if step("4760000000000") != 0 || at().Alert != 0 {
		t.Error("an alert that is switched off")
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}
