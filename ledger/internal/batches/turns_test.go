package batches

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Committees (spec: signing §3): the m-combinations of the roster in
// lexicographic order of positions, each turn another, beginning again after
// the last.
func TestCommittees(t *testing.T) {
	for _, r := range []struct{ n, mLeast int }{{3, 2}, {4, 2}, {5, 2}, {5, 3}, {7, 3}, {7, 4}, {9, 4}, {10, 4}} {
		a := Attempt{M: r.mLeast}
		for i := range r.n {
			a.Roster = append(a.Roster, core.MemberID{byte(i)})
		}
		slices.Reverse(a.Roster) // a roster is in order of rank, not of ids
		var all [][]int
		var grow func(from int, picked []int)
		grow = func(from int, picked []int) {
			if len(picked) == a.M {
				all = append(all, slices.Clone(picked))
				return
			}
			for p := from; p < r.n; p++ {
				grow(p+1, append(picked, p))
			}
		}
		grow(0, nil)
		if got := Binomial(r.n, a.M); got != uint64(len(all)) {
			t.Fatalf("n=%d m=%d: %d combinations, counted %d", r.n, a.M, got, len(all))
		}
		for turn := range 2 * len(all) {
			var want []core.MemberID
			for _, p := range all[turn%len(all)] {
				want = append(want, a.Roster[p])
			}
			slices.SortFunc(want, func(a, b core.MemberID) int { return slices.Compare(a[:], b[:]) })
			if got := a.Committee(uint64(turn)); !slices.Equal(got, want) {
				t.Fatalf("n=%d m=%d turn %d: %v, want %v", r.n, a.M, turn, got, want)
			}
		}
	}
}

// With 7 of 10, for any three missing members and any starting turn, the lowest next turn without them is
// found within one round, and sixteen such turns in a row stay within the range that peers accept. Seen
// failing with a lookahead of 16 turns ("without [0 1 2] from turn 0, joined 0: none") and with LastTurn
// 32 ("turn 119 is above the last, 32").
func TestNextTurnFindsTheOnlyCommitteeLeft(t *testing.T) {
	a := Attempt{M: 7}
	for i := range 10 {
		a.Roster = append(a.Roster, core.MemberID{byte(i)})
	}
	for x := range 10 {
		for y := range x {
			for z := range y {
				missing := []core.MemberID{{byte(z)}, {byte(y)}, {byte(x)}}
				fits := func(committee []core.MemberID) bool {
					return !slices.ContainsFunc(committee, func(m core.MemberID) bool { return slices.Contains(missing, m) })
				}
				at := uint64(0)
				for joined := range TurnLimit {
					turn, ok := a.NextTurn(at, fits)
					where := fmt.Sprintf("without %v from turn %d, joined %d", []int{z, y, x}, at, joined)
					switch {
					case !ok:
						t.Fatalf("%s: none", where)
					case !fits(a.Committee(turn)) || len(a.Committee(turn)) != 7:
						t.Fatalf("%s: turn %d is %v", where, turn, a.Committee(turn))
					case turn > a.LastTurn():
						t.Fatalf("%s: turn %d is above the last, %d", where, turn, a.LastTurn())
					}
					for u := at; u < turn; u++ {
						if fits(a.Committee(u)) {
							t.Fatalf("%s: turn %d was passed over for %d", where, u, turn)
						}
					}
					at = turn + 1
				}
			}
		}
	}
	if turn, ok := a.NextTurn(5, func([]core.MemberID) bool { return false }); ok || turn != 5 {
		t.Errorf("where nobody fits: %d, %v", turn, ok)
	}
	if turn, ok := (Attempt{M: 7}).NextTurn(5, func([]core.MemberID) bool { return true }); ok || turn != 5 {
		t.Errorf("without a roster: %d, %v", turn, ok)
	}
}
