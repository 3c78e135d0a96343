package committee

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

func TestFactCountsEachCurrentMemberOnce(t *testing.T) {
	x, ids := fourMembers()
	s := x.State
	count := func(m core.MemberID, fact string) bool { return x.CountFact(m, core.KindInflow, fact, 3) }
	first, repeated := count(ids[0], "a"), count(ids[0], "a")
	if first || repeated || count(core.MemberID{9}, "a") || count(ids[2], "b") || count(ids[1], "a") {
		t.Fatal("two members reached a quorum of three")
	}
	s.Epochs = append(s.Epochs, core.Epoch{Number: 1, Members: s.Epoch().Members[1:]})
	if count(ids[2], "a") {
		t.Fatal("a member who has left was counted")
	}
	if !count(ids[3], "a") {
		t.Fatal("three current members did not reach the quorum")
	}
	if s.Heard(ids[1], core.KindInflow, "a") || s.Seats.At(ids[0].String()).Raised != 0 {
		t.Error("the tally was kept after its quorum")
	}
	if !s.Heard(ids[2], core.KindInflow, "b") {
		t.Error("the tally of another fact was dropped")
	}
}

func TestMemberWithTooManyOpenFactsLosesTheOldest(t *testing.T) {
	x, ids := fourMembers()
	s := x.State
	x.CountFact(ids[1], core.KindInflow, "of another member", 3)
	for fact := range core.MaxOpenRaised + 1 {
		s.Height++
		x.CountFact(ids[0], core.KindInflow, fact, 3)
	}
	if s.Heard(ids[0], core.KindInflow, 0) || !s.Heard(ids[0], core.KindInflow, 1) || s.Tally.Len() != core.MaxOpenRaised+1 {
		t.Errorf("%d open facts, want all but the member's oldest", s.Tally.Len())
	}
	if !s.Heard(ids[1], core.KindInflow, "of another member") {
		t.Error("another member's fact was dropped")
	}
}
