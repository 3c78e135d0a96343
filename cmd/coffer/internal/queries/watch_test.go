package queries

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestWatchDoesNotCallASweepAPayout(t *testing.T) {
	for kind, want := range map[string]string{"sweep": "internal transfer 2 queued", "borrow": "payout 2 queued"} {
		frame := `{"events":[{"name":"outflow","outflow":2,"kind":"` + kind + `"}]}`
		lines, err := ledgerLines([]byte(frame), nil)
		if err != nil || !strings.Contains(strings.Join(lines, " "), want) {
			t.Errorf("%s: got %q, %v, want %q", kind, lines, err, want)
		}
	}
}

func TestWatchTranslatesEvents(t *testing.T) {
	for want, e := range map[string]client.Event{
		"payout 17 not paid: withdrawal":                                 {Name: "outflow-state", Kind: "withdraw", Outflow: 17, Note: "UNPAID_PROVEN"},
		"payout 17 queued: loan 5 btc":                                   {Name: "outflow", Kind: "borrow", Outflow: 17, Asset: "btc", Amount: "5", Note: "borrow"},
		"deposit suspended supply 5 btc ab:0\n  the pool is frozen (FRO": {Name: "credited", Kind: "supply", Asset: "btc", Amount: "5", Note: "ab:0 FROZEN"},
		"disaster recovery ended":                                        {Name: "quench-over"},
		"veto vote $1,000.00":                                            {Name: "objection", Amount: "100000000000"},
	} {
		data, err := json.Marshal(client.LedgerFrame{Events: []client.Event{e}})
		if err != nil {
			t.Fatal(err)
		}
		lines, err := ledgerLines(data, func(asset, units string) string { return units + " " + asset })
		if text := strings.Join(lines, "\n"); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s: %q, %v; want %q", e.Name, text, err, want)
		}
	}
}

func TestWatchShowsAThresholdCut(t *testing.T) {
	const cut = `{"pool":"btc","targetBps":7350,"nextStep":"2030-01-02T03:04:05Z","lastStep":"2030-01-02T03:04:05Z"}`
	for after, want := range map[string]string{`{"cuts":[` + cut + `]}`: "btc to 73.5%\n  at 2030-01-02T03:04:05Z.", "null": "No further cut"} {
		lines, err := healthLines([]byte(`{"change":"cut","afterCuts":` + after + `}`))
		if text := strings.Join(lines, "\n"); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestWatchShowsHealth(t *testing.T) {
	lines, err := healthLines([]byte(`{"account":"ab","logIndex":9,"change":"fell","levelBps":12000,"healthFactor":"1199000000000000000",
		"collateralValue":"3000000000000","debtValue":"2000000000000","liquidationPrices":[{"pool":"btc","liquidationPrice":"2500000000000"}]}`))
	if text := strings.Join(lines, "\n"); err != nil || !strings.Contains(text, "health factor 1.19, below 1.2: account ab") || !strings.Contains(text, "price of btc: $25") {
		t.Errorf("%s: %v", text, err)
	}
}
