package node

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
)

// With two of four members down, no clock attestation is ordered. Ledger time stops, and by that time both were
// heard just now. The node's own connections show that they are gone.
func TestGoneWhileLedgerTimeStandsStill(t *testing.T) {
	c := running(t)
	id := func(i int) ledger.MemberID { return idOf(c.keys[i]) }
	stood := time.UnixMilli(int64(c.s.Millis))
	now := stood.Add(time.Minute)
	last := map[ledger.MemberID]time.Time{id(0): now, id(1): now.Add(-time.Second), id(2): stood, id(3): stood.Add(2 * time.Second)}
	check := func(what string, now, started time.Time, spare int, want ...ledger.MemberID) {
		t.Helper()
		gone := planGone(c.s, now, started, last)
		slices.SortFunc(gone, func(a, b ledger.MemberID) int { return slices.Compare(a[:], b[:]) })
		if got := api.Spare(c.s, gone); !slices.Equal(gone, want) || got != spare {
			t.Errorf("%s: gone %v, %d to spare; want %v, %d", what, gone, got, want, spare)
		}
	}
	check("2 members are dead", now, stood.Add(-time.Hour), -1, id(2), id(3))
	check("ledger time runs", stood.Add(14*time.Second), stood.Add(-time.Hour), 1)
	check("this node has just started", now, now.Add(-10*time.Second), 1)
	delete(last, id(2)) // never heard since the start
	check("one was never heard", now, stood, -1, id(2), id(3))
}
