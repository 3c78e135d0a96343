package notify

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestTheLossOfAPayoutIsReported(t *testing.T) {
	for name, want := range map[string]string{
		ledger.EventCoveredBySupply: "remaining supply", ledger.EventCoveredByDebt: "your debt", "outflow-state": "its refund",
	} {
		if m, ok := (market{}).eventMessage(client.LedgerFrame{}, client.Event{Name: name, Outflow: 7, Loss: "5"}); !ok || !strings.Contains(m.Text, want) {
			t.Errorf("%s: %+v", name, m)
		}
	}
}
