package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
)

func TestLeaveDuringAResharingDoesNotOverrideItsRestart(t *testing.T) {
	o := newOutage(t, 2)
	o.pass(o.replacement(0, true), o.replacement(1, true))
	o.by(o.lost[1], KindLeave, Leave{Row: o.State.LeaveRow(o.lost[1])})
	recoverCompletely(o.Cluster)
	if o.pass(); o.State.Next.Epoch.N() != 7 {
		t.Fatalf("two replacements lead to %+v", o.State.Next.Epoch.Row())
	}
}

func TestCompleteRecoveryKeepsTheReplacementsOfTwoGoneMembers(t *testing.T) {
	o := newOutage(t, 2)
	o.pass(o.replacement(0, true), o.replacement(1, true))
	recoverCompletely(o.Cluster, o.lost...)
	o.pass()
	o.reshare()
	o.inForce(o.survivors)
	o.proveTests()
	o.pass()
	for _, c := range o.State.Changes {
		if c.Failed != 0 {
			t.Errorf("the committee is %+v, and an admission waits because %s", o.State.Epoch().Row(), o.State.WhyWaits(c))
		}
	}
}
