package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
)

func TestCompleteRecoveryRestartsEveryPartOfAJointChange(t *testing.T) {
	for _, kind := range []string{"replacements", "evictions"} {
		t.Run(kind, func(t *testing.T) {
			o := newOutage(t, 2)
			if kind == "replacements" {
				o.pass(o.replacement(0, true), o.replacement(1, true))
			} else {
				o.pass(o.eviction(0, 1, 4, 4), o.eviction(1, 1, 4, 4))
			}
			want := o.State.Next.Epoch.Row()
			recoverCompletely(o.Cluster)
			if o.pass(); o.State.Next == nil {
				t.Fatalf("no resharing begins: %s; %s", o.State.WhyWaits(o.State.Changes[0]), o.State.QuenchWaits())
			}
			o.activate(want)
		})
	}
}

// The recovery gives up one member while another, which is online, is being evicted.
func TestCompleteRecoveryWithAGoneMemberKeepsAnEviction(t *testing.T) {
	o := newOutage(t, 2)
	evicted, gone := o.lost[0], o.lost[1]
	o.decide(o.eviction(0, 1, 4, 4), o.survivors)
	if o.wait(10_000); o.State.Next.Epoch.Has(evicted) {
		t.Fatal("the eviction has not begun")
	}
	recoverCompletely(o.Cluster, gone)
	if o.wait(20_000); o.State.Next.Epoch.Has(evicted) {
		t.Fatalf("the evicted member gets new key shares in a %s, and %d changes are queued", o.State.Next.Change.Kind, len(o.State.Changes))
	}
}

func TestCompleteRecoveryKeepsTheReplacementOfAGoneMember(t *testing.T) {
	c, in := seated(t), newcomer(4)
	gone := c.members()[0]
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: gone, Urgent: true, Row: c.State.Epoch().Row()}), c.members(gone))
	c.wait(10_000, gone)
	recoverCompletely(c.Cluster, gone)
	if c.wait(20_000); !c.State.Next.Epoch.Has(in.ID) {
		t.Fatalf("the next committee is %+v, and the replacement waits because %s", c.State.Next.Epoch.Row(), c.State.WhyWaits(c.State.Changes[0]))
	}
}

func TestLeaveDoesNotOverrideAVotedReplacement(t *testing.T) {
	o := newOutage(t, 2)
	o.decide(o.replacement(0, true), o.survivors)
	o.decide(o.replacement(1, true), o.survivors)
	o.by(o.lost[1], KindLeave, Leave{Row: o.State.LeaveRow(o.lost[1])})
	if o.pass(); o.State.Next.Epoch.N() != 7 {
		t.Fatalf("two replacements lead to %+v", o.State.Next.Epoch.Row())
	}
}

// One member is lost. Another is online, and lets every resharing fail that includes it.
func TestLeaveDoesNotCancelAVotedEviction(t *testing.T) {
	o := newOutage(t, 2)
	faulty, votes := o.lost[1], []Proposal{o.eviction(1, 1, 4, 4), o.eviction(0, 1, 4, 4)}
	o.lost = o.lost[:1]
	for range 4 {
		for _, p := range votes {
			o.pass(p)
			o.by(faulty, KindLeave, Leave{Row: o.State.LeaveRow(faulty)})
		}
		if !o.State.Next.Epoch.Has(faulty) {
			return
		}
		o.pass(seatProposal(ProposeAbort, Seats{Epoch: o.State.Next.Epoch.Number}))
		slices.Reverse(votes)
	}
	t.Fatal("after four rounds of votes in both orders, every resharing has needed the evicted member")
}

func TestSecondLossDuringAResharingIsReplacedAfterAnAbort(t *testing.T) {
	o := newOutage(t, 2)
	o.wait(10_000, o.lost[0])
	o.decide(o.replacement(0, true), o.survivors)
	if o.wait(10_000, o.lost[0]); !o.State.Next.Epoch.Has(o.lost[1]) {
		t.Fatal("the first resharing does not need the second member")
	}
	o.wait(30_000, o.lost...)
	o.pass(o.replacement(1, true), seatProposal(ProposeAbort, Seats{Epoch: o.State.Next.Epoch.Number}))
	o.pass(o.replacement(0, true))
	o.activate(o.State.Epoch().Row())
}
