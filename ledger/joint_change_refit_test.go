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
