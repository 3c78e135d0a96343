package queries

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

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
