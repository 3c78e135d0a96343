package ledger_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// outage is a cluster in which some members are permanently offline.
type outage struct {
	*seats
	lost, survivors []MemberID
}

// newOutage returns a committee of 3f+1 members that has lost f of them.
func newOutage(t *testing.T, f int, change ...func(*Genesis)) outage {
	NeedsRules(t, 5)
	keys, members := NewMembers(3*f + 1)
	c := seated(t)
	c.Cluster = NewCluster(t, append([]func(*Genesis){func(g *Genesis) {
		g.Epoch = Epoch{Members: members, F: f, M: 2*f + 1, FactQuorum: 2*f + 1}
		g.Params.AdmitSeconds = 60
	}}, change...)...)
	c.Keys = keys
	c.Tick(1000)
	c.Tick(1000)
	c.ActivateNext()
	c.ProveKeys()
	o := outage{c, c.members()[:f], c.members()[f:]}
	o.wait(30_000, o.lost...)
	return o
}

func (o outage) replacement(i int, urgent bool) Proposal {
	in := newcomer(20 + i)
	o.known[in.ID] = MemberKey(20 + i)
	return seatProposal(ProposeReplace, Seats{In: &in, Out: o.lost[i], Row: o.State.Epoch().Row(), Urgent: urgent})
}

func (o outage) eviction(i, f, m, factQuorum int) Proposal {
	return seatProposal(ProposeEvict, Seats{Out: o.lost[i], Row: o.row(o.State.Epoch().N()-1, f, m, factQuorum)})
}

func (o outage) pass(proposals ...Proposal) {
	o.T.Helper()
	for _, p := range proposals {
		o.decide(p, o.survivors)
	}
	o.wait(10_000, o.lost...)
}

func (o outage) wantWaiting(reason string) {
	o.T.Helper()
	if o.State.Next != nil {
		o.T.Fatalf("a resharing has begun, but should wait because of %q", reason)
	}
	if why := o.State.WhyWaits(o.State.Changes[0]); !strings.Contains(why, reason) {
		o.T.Fatalf("the change waits because of %q, want %q", why, reason)
	}
}

// activate completes the resharing without the lost members.
func (o outage) activate(want Row) {
	o.T.Helper()
	o.State = Restored(o.T, o.State)
	o.reshare()
	o.inForce(o.survivors)
	o.proveTests()
	if e := o.State.Epoch(); e.Row() != want || slices.ContainsFunc(o.lost, e.Has) || len(o.State.Changes) > 0 {
		o.T.Fatalf("epoch %+v with the queue %+v, want %+v without the lost members", e, o.State.Changes, want)
	}
	for _, m := range o.members(o.survivors...) {
		if !o.State.Quarantined(m) {
			o.T.Fatalf("%s is not in quarantine", o.name(m))
		}
	}
}

func TestJointReplacementAndRollback(t *testing.T) {
	for _, f := range []int{2, 3} {
		o := newOutage(t, f)
		before := o.State.Epoch()
		for i := range f - 1 {
			o.pass(o.replacement(i, true))
			o.wantWaiting("offline")
		}
		o.pass(o.replacement(f-1, true))
		o.activate(before.Row())
		o.decide(seatProposal(ProposeRollback, Seats{Epoch: before.Number, Row: before.Row()}), o.survivors)
		o.inForce(o.survivors)
		if !slices.Equal(o.State.Epoch().Members, before.Members) {
			t.Fatal("the rollback did not restore the members")
		}
	}
}

func TestJointChangeNeedsVersion5(t *testing.T) {
	o := newOutage(t, 2, UnderRules(4))
	o.pass(o.replacement(0, true), o.replacement(1, true))
	o.wantWaiting("offline")
}

func TestJointEvictionPreventsRollback(t *testing.T) {
	for first := range 2 {
		o := newOutage(t, 2)
		before := o.State.Epoch()
		votes := []Proposal{o.replacement(0, true), o.eviction(1, 1, 4, 4)}
		o.pass(votes[first], votes[1-first])
		o.activate(o.row(6, 1, 4, 4))
		if o.vote(seatProposal(ProposeRollback, Seats{Epoch: before.Number, Row: before.Row()}), o.survivors) != NotAllowed {
			t.Fatal("a rollback can restore the evicted member")
		}
	}
}

func TestJointEvictionsNeedValidThresholds(t *testing.T) {
	o := newOutage(t, 2)
	o.pass(o.eviction(0, 2, 5, 5), o.eviction(1, 2, 5, 5))
	o.wantWaiting("cannot be combined") // All five would have to sign.
	o.pass(o.eviction(0, 1, 3, 4), o.eviction(1, 1, 4, 4))
	o.wantWaiting("different values")
	o.pass(o.eviction(0, 1, 4, 4))
	o.activate(o.row(5, 1, 4, 4))

	o = newOutage(t, 3)
	o.pass(o.eviction(0, 3, 7, 7), o.eviction(1, 2, 5, 6), o.eviction(2, 3, 7, 7))
	o.activate(o.row(7, 2, 5, 5))
}

func TestJointChangeIncludesLeaveOnlyIfOffline(t *testing.T) {
	o := newOutage(t, 2)
	o.each(o.lost[:1], KindLeave, Leave{Row: o.State.LeaveRow(o.lost[0])})
	o.pass(o.replacement(1, true))
	o.activate(o.row(6, 2, 5, 5))

	o = newOutage(t, 2)
	leaver := o.lost[1]
	o.lost = o.lost[:1]
	o.each([]MemberID{leaver}, KindLeave, Leave{Row: o.State.LeaveRow(leaver)})
	o.pass()
	o.pass(o.replacement(0, true))
	if !o.State.Next.Epoch.Has(leaver) {
		t.Fatal("the exit of an online member was combined with a replacement")
	}
}

func TestJointChangeKeepsFirstQuarantine(t *testing.T) {
	o := newOutage(t, 2)
	o.pass(o.replacement(0, false))
	if o.vote(o.replacement(1, false), o.survivors) != NotAllowed {
		t.Fatal("two nodes were admitted without urgency")
	}
	o.pass(o.replacement(1, true))
	o.wantWaiting("first quarantine")
	o.wait(60_000, o.lost...)
	o.activate(o.row(7, 2, 5, 5))
}

// Each replacement alone leaves enough members outside quarantine to sign, but both together do not.
func TestJointChangeKeepsSecondQuarantine(t *testing.T) {
	o := newOutage(t, 2)
	o.decide(o.replacement(0, true), o.survivors)
	o.decide(o.replacement(1, true), o.survivors)
	for _, m := range o.survivors[:2] {
		CommitteeOf(o.State).Quarantine.Put(m.String(), o.State.Millis+30_000)
	}
	o.pass()
	o.wantWaiting("cannot be combined")
	o.wait(30_000, o.lost...)
	o.activate(o.row(7, 2, 5, 5))
}

func TestJointChangeAfterAbortNeedsEveryVoteAgain(t *testing.T) {
	o := newOutage(t, 2)
	o.pass(o.replacement(0, true), o.replacement(1, true))
	for i := range o.lost {
		if o.State.WhyNot(o.replacement(i, true)) == "" {
			t.Fatal("a node can be admitted again during its resharing")
		}
	}
	o.pass(seatProposal(ProposeAbort, Seats{Epoch: o.State.Next.Epoch.Number}))
	if len(o.State.Changes) != 2 {
		t.Fatalf("%d nodes stay admitted, want 2", len(o.State.Changes))
	}
	o.pass(o.replacement(0, true))
	o.wantWaiting("another vote")
	o.pass(o.replacement(1, true))
	o.activate(o.row(7, 2, 5, 5))
}
