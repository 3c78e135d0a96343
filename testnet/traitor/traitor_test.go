package traitor

import (
	"reflect"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
)

func TestTraitorLiesAboutEveryFactOnce(t *testing.T) {
	honest := []plan.Statement{
		{Kind: ledger.KindClock, Body: ledger.Clock{Millis: 5}},
		{Kind: ledger.KindPrice, Body: []ledger.PriceReport{{Asset: "btc", Price: fixed.New(7)}}},
		{Kind: ledger.KindHeight, Body: []ledger.HeightReport{{Chain: "btc", Height: 9, Hash: "h"}}},
		{Kind: ledger.KindFee, Body: []ledger.FeeReport{{Chain: "btc", Rate: 3}}},
		{Kind: ledger.KindInflow, Body: ledger.InflowFact{ID: "x", Amount: fixed.New(1)}},
		{Kind: ledger.KindSpent, Body: ledger.SpentFact{Batch: 1}},
		{Kind: ledger.KindFinal, Body: ledger.FinalFact{Batch: 1, TxID: "t"}},
	}
	tr := New()
	before := ledger.Marshal(honest[1].Body)
	lies := tr.Lies(honest)
	if len(lies) != len(honest) {
		t.Fatalf("%d statements of %d", len(lies), len(honest))
	}
	for i, s := range lies {
		same := reflect.DeepEqual(s.Body, honest[i].Body)
		if clock := s.Kind == ledger.KindClock; same != clock { // A true clock keeps it active.
			t.Errorf("%v: %+v, the truth is %+v", s.Kind, s.Body, honest[i].Body)
		}
	}
	if string(ledger.Marshal(honest[1].Body)) != string(before) {
		t.Error("the truth itself was changed")
	}
	if again := tr.Lies(honest); len(again) != 1 || again[0].Kind != ledger.KindClock {
		t.Errorf("said again: %v", again)
	}
}
