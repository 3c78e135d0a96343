package signrules

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// A member answers few calls of one sender at once, and none of a sender that is convicted or has
// spoilt its own calls, unless no committee would be left without that sender.
func TestCallsAreLimitedBySender(t *testing.T) {
	_, b := plantest.Paying(t, plantest.SevenOfTen)
	a := b.Newest()
	self, caller, other := a.Roster[0], a.Roster[1], a.Roster[2]
	ts := NewTurns(self, a)
	ts.begin(Call{caller, 0})
	if ts.answers(Call{other, 0}) || ts.answers(Call{caller, 120}) {
		t.Error("answered a turn twice, or one sender twice for one committee")
	}
	ts.begin(Call{caller, 1})
	if ts.answers(Call{caller, 2}) || !ts.answers(Call{other, 2}) {
		t.Error("the limit on running sessions is not the sender's own")
	}
	for turn := range uint64(SpoiltCalls) {
		ts.End(turn)
		ts.Fail(Call{caller, turn}, &tss.Blame{Culprits: []tss.PartyID{tss.PartyID(caller)}})
		if got, want := ts.answers(Call{caller, 2}), turn+1 < SpoiltCalls; got != want {
			t.Errorf("after %d spoilt calls: answered %v", turn+1, got)
		}
	}
	ts.convicted[other] = true
	if ts.answers(Call{other, 2}) {
		t.Error("answered a convicted member")
	}
	ts.unavailable[a.Roster[8]], ts.unavailable[a.Roster[9]] = true, true
	if !ts.answers(Call{caller, 2}) {
		t.Error("ignored a member without whom no committee is left")
	}
}

// A call to a cheaper committee is answered beyond the usual limit, but not without one.
func TestCheaperCallsAreAnswered(t *testing.T) {
	_, b := plantest.Paying(t, plantest.SevenOfTen)
	a := b.Newest()
	ts := NewTurns(a.Roster[0], a)
	for turn := range uint64(maxCallsAtOnce + 1) {
		ts.set(turn).failures = int64(maxCallsAtOnce - turn)
		c := Call{a.Roster[1], turn}
		if got := ts.answers(c); got != (turn < maxCallsAtOnce) {
			t.Errorf("with %d running sessions: answered %v", turn, got)
		}
		ts.begin(c)
	}
}

// A member that is absent from another member's turn may have declined the call, and is not suspected.
func TestAbsenceCountsOnlyInOwnTurns(t *testing.T) {
	_, b := plantest.Paying(t)
	a := b.Newest()
	self, caller, other := a.Roster[0], a.Roster[1], a.Roster[2]
	absent := &tss.Blame{Reason: tss.NotJoined, Culprits: []tss.PartyID{tss.PartyID(caller), tss.PartyID(other)}}
	ts := NewTurns(self, a)
	if ts.Fail(Call{caller, 0}, absent); ts.against(caller) == 0 || ts.against(other) != 0 {
		t.Errorf("after a call: %v", ts.suspicion)
	}
	if ts.Fail(Call{self, 4}, absent); ts.against(other) == 0 {
		t.Errorf("after an own turn: %v", ts.suspicion)
	}
}

// A member starts the lowest turn that it has not joined and whose committee holds nobody
// suspected or dead. Where none is left, it prefers a suspected member to a dead one.
func TestPickTurn(t *testing.T) {
	c, b := plantest.Paying(t)
	a := b.Newest()
	self := plantest.IDOf(c.Keys[0])
	dead := plantest.IDOf(c.Keys[3])
	clean := func(turn uint64) bool { return !slices.Contains(a.Committee(turn), dead) }
	ts := NewTurns(self, a)
	ts.Assess(c.State, b.ID, func(m ledger.MemberID) bool { return m != dead })
	got, _ := ts.choose()
	for turn := range got {
		if clean(turn) {
			t.Errorf("turn %d was passed over for %d", turn, got)
		}
	}
	if !clean(got) {
		t.Errorf("turn %d holds a dead member: %v", got, a.Committee(got))
	}
	ts.begin(Call{From: self, Turn: got})
	ts.End(got)
	ts.Fail(Call{From: self, Turn: got}, &tss.Blame{Proven: true, Culprits: []tss.PartyID{tss.PartyID(plantest.IDOf(c.Keys[1])), tss.PartyID(self)}})
	if next, ok := ts.choose(); !ok || next <= got || !clean(next) {
		t.Errorf("after turn %d comes %d", got, next)
	}
	if ts.against(self) != 0 {
		t.Error("the member suspects itself")
	}
}

func TestMemberThatRefusesIsNotWaitedFor(t *testing.T) {
	c, b := plantest.Paying(t)
	c.Say(0, ledger.KindRefusal, ledger.Refusal{Batch: b.ID, Attempt: b.Newest().K, Reason: "local limit"})
	ts := NewTurns(plantest.IDOf(c.Keys[1]), b.Newest())
	ts.Assess(c.State, b.ID, func(ledger.MemberID) bool { return true })
	for i, k := range c.Keys {
		if got := ts.unavailable[plantest.IDOf(k)]; got != (i == 0) {
			t.Errorf("member %d counts as unavailable: %v", i, got)
		}
	}
}
