package notify

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

const plantedLink = "https://pay.example"

// checkMessage fails if a node has inserted a link, or has made the message too long for Telegram.
func checkMessage(t *testing.T, m Message) {
	if text := m.Title + "\n" + m.Text; strings.Contains(text, "://") || utf8.RuneCountInString(text) > 4096 {
		t.Errorf("the message is %.5000q", text)
	}
}

func FuzzLedgerFrame(f *testing.F) {
	one := fixed.New(1)
	record := ledger.LiquidationRecord{DebtPool: "btc", CollPool: "btc", HFAfter: &one, Legs: []ledger.LegRecord{{Pool: "btc", Decimals: 8, Low: one, High: one}}}
	record.Seizure.Repaid, record.Seizure.Seized = one, fixed.New(2)
	var seeds [][]byte
	for _, e := range []client.Event{
		{Name: ledger.EventLiquidated, Note: string(must(json.Marshal(record)))},
		{Name: ledger.EventOfferFilled, Note: `{"borrower":"` + account + `","collateralPool":"btc","sold":"5","hfAfter":"7"}`},
		{Name: ledger.EventRemainderSettled, Note: `{"collateralPool":"btc","sold":"5"}`},
		{Name: ledger.EventCoveredByDebt, Loss: "3", Outflow: 1},
		{Name: ledger.EventDelayed, Note: plantedLink},
		{Name: ledger.EventEscrowDue, Note: "144"},
		{Name: ledger.EventEscrowSeized, Note: plantedLink},
	} {
		e.Account, e.Asset, e.Amount = account, "btc", "1000"
		seeds = append(seeds, must(json.Marshal(client.LedgerFrame{LogIndex: 1, Events: []client.Event{e}})))
	}
	fuzztest.Add(f, 300, append(seeds, must(json.Marshal(client.Reset{AsOf: 1})))...)
	stateFile := filepath.Join(f.TempDir(), "missing", "state") // Saving fails, which is quicker than a write to disk.
	f.Fuzz(func(t *testing.T, data []byte) {
		n := &notifier{tracker: newScene(t).tracker, Config: Config{StateFile: stateFile, Queued: func(m Message) { checkMessage(t, m) }, Failed: func(error) {}}}
		n.tracker.Nodes["a"].market = pools(false)
		for _, kind := range []string{client.FrameLedger, client.FrameReset} {
			fuzztest.Accepted(t, n.frame("a", client.Frame{Kind: kind, Data: data}))
		}
	})
}

// The input holds a node's responses to one poll.
func FuzzPoll(f *testing.F) {
	type responses struct {
		Pool    client.Pool
		Account client.Account
	}
	h := *health("95")
	h.Collateral, h.Debt = "100000000000", "90000000000"
	h.Positions = []client.Position{{Pool: "btc", Symbol: plantedLink, Supplied: "1", Owed: "0", LiquidationPrice: "2900000000000"}}
	h.AfterCuts = &client.HealthAfterCuts{HealthFactor: h.HealthFactor, Cuts: []client.ThresholdCut{{Pool: "btc", Target: 7000}}}
	var seeds [][]byte
	for _, a := range []client.Account{
		{Health: h},
		{Health: h, Escrow: &client.Escrow{Phase: client.EscrowActive, Height: 10, DueHeight: 20, LiquidationPrice: "2900000000000", Detail: plantedLink}},
		{Health: h, Placement: &client.Placement{Pool: "btc", Phase: "DUE", Reason: "term", Owed: "5", HealthFactor: h.HealthFactor, Detail: plantedLink}},
	} {
		seeds = append(seeds, must(json.Marshal(responses{pools(false)["btc"], a})))
	}
	fuzztest.Add(f, 600, seeds...)
	f.Add([]byte(strings.Replace(string(seeds[0]), "2900000000000", strings.Repeat("9", 5000), 1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r responses
		if !fuzztest.Accepted(t, bounded.JSON(b, &r)) {
			return
		}
		s, a := newScene(t), r.Account
		polled := snapshot{
			height: 1, market: market{r.Pool.ID: r.Pool}, complete: true, accounts: map[string]*client.Health{account: &a.Health},
			escrows: map[string]*client.Escrow{account: a.Escrow}, coins: map[string]*client.Placement{account: a.Placement},
		}
		for _, m := range append(s.polled("a", polled, s.now), s.review(s.now)...) {
			checkMessage(t, m)
		}
	})
}
