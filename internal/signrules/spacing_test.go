package signrules_test

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// tenMembers runs the turns of ten honest members in steps of 100 ms. A call takes two steps.
type tenMembers struct {
	state   *ledger.State
	batch   ledger.Batch
	turns   map[ledger.MemberID]*signrules.Turns
	started map[uint64]bool
	calls   map[int][]signrules.Call // by the step in which they arrive
	steps   int
}

// beginTurns returns the members after the first seven have begun turn 0.
func beginTurns(t *testing.T) *tenMembers {
	c, b := plantest.Paying(t, plantest.SevenOfTen)
	r := &tenMembers{state: c.State, batch: b, turns: map[ledger.MemberID]*signrules.Turns{}, started: map[uint64]bool{}, calls: map[int][]signrules.Call{}}
	for _, m := range b.Newest().Roster {
		r.turns[m] = signrules.NewTurns(m, b.Newest())
	}
	if r.run(t, 20, nil); len(r.started) != 1 {
		t.Fatalf("the setup failed: turns %v were started", r.started)
	}
	return r
}

// run makes some steps, in which each key of unheard misses the heartbeats of its value.
func (r *tenMembers) run(t *testing.T, steps int, unheard map[ledger.MemberID]ledger.MemberID) {
	a := r.batch.Newest()
	for range steps {
		r.steps++
		for _, self := range a.Roster {
			ts := r.turns[self]
			ts.Elapsed(time.Duration(r.steps) * 100 * time.Millisecond)
			ts.Assess(r.state, r.batch.ID, func(m ledger.MemberID) bool { return unheard[self] != m })
			calls := slices.DeleteFunc(slices.Clone(r.calls[r.steps]), func(c signrules.Call) bool { return !c.Valid(self, a) })
			_, err := ts.Step(calls, false, func(c signrules.Call) error {
				r.started[c.Turn] = true
				r.calls[r.steps+2] = append(r.calls[r.steps+2], signrules.Call{From: self, Turn: c.Turn})
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

// On a busy machine, the parties of a slow session wait for different peers when it times out. Each then starts
// another signer set, and the others join all of them.
func TestOneTimeoutStartsFewSessions(t *testing.T) {
	r := beginTurns(t)
	parties := r.batch.Newest().Committee(0)
	for i, self := range parties {
		slow := tss.PartyID(parties[(i+1)%len(parties)])
		r.turns[self].End(0)
		r.turns[self].Fail(signrules.Call{From: self}, &tss.Blame{Reason: tss.Silent, Culprits: []tss.PartyID{slow}})
	}
	r.run(t, 100, nil)
	if n := len(r.started) - 1; n < 1 || n > 2 { // A member that the first new set leaves out may start a second.
		t.Errorf("one timeout started %d simultaneous ECDSA sessions for one signature", n)
	}
}

// A member that stands by does not know that turn 0 is running well.
func TestALateHeartbeatStartsNoSession(t *testing.T) {
	r := beginTurns(t)
	roster := r.batch.Newest().Roster
	r.run(t, 1, map[ledger.MemberID]ledger.MemberID{roster[7]: roster[0]})
	r.run(t, 100, nil)
	if n := len(r.started); n != 1 {
		t.Errorf("a heartbeat that was 100 ms overdue left %d simultaneous ECDSA sessions for one signature", n)
	}
}
