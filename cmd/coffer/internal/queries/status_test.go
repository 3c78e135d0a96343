package queries

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// Ages remain meaningful while the ledger's time is stopped, and before a chain has been read.
func TestStatusAges(t *testing.T) {
	stood := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	now := stood.Add(90 * time.Second)
	ahead := now.Add(time.Second) // another machine's clock
	st := &client.Status{
		LedgerTime: stood, Now: now, MaySpare: -1, N: 4, M: 3,
		Members: []client.Member{{Name: "node-1", Present: true, LastHeard: &ahead}, {Name: "node-2", LastHeard: &stood}, {Name: "node-3"}},
		Chains: []client.Chain{
			{Name: "btc", Reached: &stood, Local: &client.LocalChain{}},
			{Name: "eth", Reached: &stood, Local: &client.LocalChain{Height: 7, Read: now.Add(-time.Second)}},
		},
	}
	text := statusText(t, st)
	for _, want := range []string{
		"member node-1 active, last seen 0s ago", "member node-2 OFFLINE, last seen 1m30s ago", "member node-3 OFFLINE, last seen never",
		"chain btc height 0, reached 1m30s ago; not read by this node", "this node read block 7 1s ago", "1m30s behind this node's clock",
		"signing needs 1 more online member",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
	if strings.Contains(text, " -") || strings.Contains(text, "2562047h") {
		t.Errorf("an age that is none:\n%s", text)
	}
}

func TestActivitiesShowWhatIsFinished(t *testing.T) {
	for want, x := range map[string]client.Activity{
		`completed +2/2\n`:  {Kind: "repay", State: "CREDITED", Status: "active", Confirmations: 6, Required: 2},
		`confirming +1/2\n`: {Kind: "supply", State: "CREDITED", Status: "active", Confirmations: 1, Required: 2},
		`active +1/1\n`:     {Kind: "borrow", State: "PAID", Status: "active", Confirmations: 22, Required: 1},
	} {
		var out bytes.Buffer
		p := cli.NewPrinter(&out)
		view.ActivityTable(p, []client.Activity{x})
		if err := p.Flush(); err != nil || !regexp.MustCompile(want).Match(out.Bytes()) {
			t.Errorf("got %q, %v; want %s", &out, err, want)
		}
	}
}

// coffer status shows what needs the operator's attention, and how long the disk space will last.
func TestStatusSaysWhatToSeeTo(t *testing.T) {
	days := 34
	text := statusText(t, &client.Status{Local: client.LocalStatus{Care: []string{"backup: none"}, DiskDays: &days}})
	for _, want := range []string{"disk enough space for 34 days", "needs attention backup: none"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}

// A drill that is due is told in capitals, whether one was held or none.
func TestLastDrill(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	day := func(d int) *time.Time { x := now.AddDate(0, 0, d); return &x }
	for want, st := range map[string]*client.Status{
		"none with the current key shares":                           {DrillDue: day(1)},
		"none with the current key shares, OVERDUE since 2026-05-31": {DrillDue: day(-1)},
		cli.Ago(day(-2), now):                                        {Drilled: day(-2), DrillDue: day(28)},
		cli.Ago(day(-31), now) + ", OVERDUE since 2026-05-31":        {Drilled: day(-31), DrillDue: day(-1)},
	} {
		st.LedgerTime = now
		if got := lastDrill(st); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// statusText returns the rows of a status, with every run of white space as one space.
func statusText(t *testing.T, st *client.Status) string {
	t.Helper()
	var out bytes.Buffer
	p := cli.NewPrinter(&out)
	statusRows(p, st, nil)
	if err := p.Flush(); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}
