package node

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/signers"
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
		if got := signers.Assess(c.s, gone, nil).Spare(); !slices.Equal(gone, want) || got != spare {
			t.Errorf("%s: gone %v, %d to spare; want %v, %d", what, gone, got, want, spare)
		}
	}
	check("2 members are dead", now, stood.Add(-time.Hour), -1, id(2), id(3))
	check("ledger time runs", stood.Add(14*time.Second), stood.Add(-time.Hour), 1)
	check("this node has just started", now, now.Add(-10*time.Second), 1)
	delete(last, id(2)) // never heard since the start
	check("one was never heard", now, stood, -1, id(2), id(3))
}

// A request for the certificate above LogIndex 1 of an old cluster returns it with as many headers as fit.
func TestHeadersToACertificate(t *testing.T) {
	kept := func(from uint64) func(uint64) (ledger.Header, error) {
		return func(h uint64) (ledger.Header, error) {
			if h < from {
				return ledger.Header{}, errors.New("not kept")
			}
			return ledger.Header{Height: h}, nil
		}
	}
	for name, tc := range map[string]struct{ last, from, kept, first, n uint64 }{
		"all":          {last: 9, from: 5, kept: 1, first: 5, n: 5},
		"from genesis": {last: 9, from: 0, kept: 1, first: 1, n: 9},
		"too many":     {last: 10_000, from: 1, kept: 1, first: 10_000 - maxHeaders + 1, n: maxHeaders},
		"some gone":    {last: 9, from: 1, kept: 7, first: 7, n: 3},
	} {
		hs := headersTo(tc.last, tc.from, kept(tc.kept))
		if uint64(len(hs)) != tc.n || hs[0].Height != tc.first || hs[len(hs)-1].Height != tc.last {
			t.Errorf("%s: %d headers", name, len(hs))
		}
	}
}
