//go:build unix

package chaos

import (
	"context"
	"testing"
	"time"
)

// The hostile fault uses up the time, and the leader is never killed.
func TestAMissingLeaderKillIsABreach(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r *chaosRun) {
		kinds := []string{signingFault}
		aim := func(context.Context, fault) (int, error) { return 0, nil }
		hit := func(ctx context.Context, f fault, _ int, end time.Time) error {
			r.faulted(r.beginFault(f.Kind, "node-1", f.Leader))
			r.misbehaved[f.Kind] = sleepUntil(ctx, end)
			return nil
		}
		plan := []fault{{Kind: signingFault}, {Kind: faultKill, Leader: true}}
		if err := r.inject(t.Context(), plan, r.begun.Add(r.limits(kinds).faults), aim, hit); err != nil {
			t.Fatal(err)
		}
		r.load = &chaosLoad{}
		rep := Report{Faults: map[string]int{}}
		if r.judgeFaults(&rep, kinds); len(r.breaches) == 0 {
			t.Errorf("no breach with the faults %v and a failover time of %v", rep.Faults, rep.LeaderKillMS)
		}
	})
}

// During an election, the kill that is meant for the leader hits a follower.
func TestAKillThatMissesTheLeaderIsRepeatedOrABreach(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r *chaosRun) {
		kinds := []string{faultKill}
		aim := func(context.Context, fault) (int, error) { return 0, nil }
		hit := func(_ context.Context, f fault, _ int, _ time.Time) error {
			r.faulted(r.beginFault(f.Kind, "node-1", len(r.faults) > 0))
			return nil
		}
		if err := r.inject(t.Context(), []fault{{Kind: faultKill, Leader: true}}, r.begun.Add(r.limits(kinds).faults), aim, hit); err != nil {
			t.Fatal(err)
		}
		r.load = &chaosLoad{}
		if r.judgeFaults(&Report{Faults: map[string]int{}}, kinds); len(r.faults) == 1 && len(r.breaches) == 0 {
			t.Error("only a follower was killed, and the run passes")
		}
	})
}
