package committee

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Plants a session in which two newcomers could sit: of all turns of an attempt
// none has both, and the tests still reach everybody. Seen failing with Committee
// taking every combination ("turn 0 has two in quarantine").
func TestNoTwoInQuarantine(t *testing.T) {
	for _, r := range []struct{ n, m, fresh int }{{4, 2, 2}, {5, 3, 2}, {7, 4, 2}, {7, 5, 3}, {10, 7, 3}} {
		e := core.Epoch{Members: numberedMembers(r.n), M: r.m}
		a := batches.Attempt{Roster: MemberIDs(e), M: r.m, Fresh: MemberIDs(e)[:r.fresh]}
		seen := map[string]bool{}
		for turn := range uint64(300) {
			in := 0
			c := a.Committee(turn)
			for _, m := range c {
				if slices.Contains(a.Fresh, m) {
					in++
				}
			}
			if in > 1 || len(c) != r.m {
				t.Fatalf("%+v: turn %d has %d in quarantine of %d", r, turn, in, len(c))
			}
			seen[fmt.Sprint(c)] = true
		}
		old := r.n - r.fresh
		if want := batches.Binomial(old, r.m) + uint64(r.fresh)*batches.Binomial(old, r.m-1); uint64(len(seen)) != want {
			t.Errorf("%+v: %d committees, want %d", r, len(seen), want)
		}
		reached := map[core.MemberID]bool{}
		for _, roster := range testRosters(e, func(m core.MemberID) bool { return slices.Contains(a.Fresh, m) }) {
			in := 0
			for i, m := range roster {
				reached[m] = true
				if i > 0 && slices.Compare(roster[i-1][:], m[:]) >= 0 {
					t.Errorf("%+v: roster not sorted, or doubled", r)
				}
				if slices.Contains(a.Fresh, m) {
					in++
				}
			}
			if len(roster) != r.m || in > 1 {
				t.Errorf("%+v: a test of %d with %d in quarantine", r, len(roster), in)
			}
		}
		if len(reached) != r.n {
			t.Errorf("%+v: tests reach %d members", r, len(reached))
		}
	}
}
