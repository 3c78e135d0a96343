package observing

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// A long round pauses for a new price before it has reached the price that it was planned with.
func TestRoundSignsOnePriceForARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []ledger.PriceReport
		err := sendRound(func(only bool) (out []plan.Statement) {
			if !only {
				for range 7 {
					out = append(out, plan.Statement{Kind: ledger.KindGaveUp})
				}
			}
			if len(sent) == 0 {
				out = append(out, plan.Statement{Kind: ledger.KindPrice, Body: []ledger.PriceReport{{Asset: "BTC", Round: 1, Observed: uint64(time.Now().UnixMilli())}}})
			}
			return out
		}, func(s plan.Statement) error {
			<-time.After(600 * time.Millisecond)
			if rs, ok := s.Body.([]ledger.PriceReport); ok {
				sent = append(sent, rs...)
			}
			return nil
		})
		if err != nil || len(sent) != 1 {
			t.Fatalf("the reports for one price round are %+v, want one: %v", sent, err)
		}
	})
}
