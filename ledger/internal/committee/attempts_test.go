package committee

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

func TestRosterPutsAbsentAndBlamedMembersLast(t *testing.T) {
	x, _ := fourMembers()
	s := x.State
	rank := batches.SortedByRank(s.Epoch().Members, s.Head, 7, 1)
	expect := func(when string, places ...int) {
		t.Helper()
		var want []core.MemberID
		for _, p := range places {
			want = append(want, rank[p])
		}
		if got := s.Roster(s.Epoch(), 7, 1); !slices.Equal(got, want) {
			t.Errorf("%s: roster %v, want %v", when, got, want)
		}
	}
	s.Seats.Put(rank[1].String(), core.Seat{Millis: s.Millis - s.Params.PresenceMillis})
	expect("all are present", 0, 1, 2, 3)
	s.Seats.Put(rank[1].String(), core.Seat{Millis: s.Millis - s.Params.PresenceMillis - 1})
	expect("one is absent", 0, 2, 3, 1)
	s.Seats.Put(rank[1].String(), core.Seat{Millis: s.Raw + core.MaxAheadMillis + 1})
	expect("one clock is too far ahead", 0, 2, 3, 1)
	s.Blamed.Put(rank[0].String(), Culprit{Millis: s.Millis})
	expect("another is blamed", 2, 3, 1, 0)
	s.Blamed.Put(rank[0].String(), Culprit{Millis: s.Millis - s.Params.BlameSeconds*1000})
	expect("the blame has expired", 0, 2, 3, 1)
}
