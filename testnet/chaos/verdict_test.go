//go:build unix

package chaos

import (
	"context"
	"slices"
	"strings"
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

// leaderFaults returns that many samples of each median, and faults that are no samples.
func leaderFaults(kills, handovers int) []FaultDone {
	type faults = []FaultDone
	return slices.Concat(
		slices.Repeat(faults{{Kind: faultKill, WasLeader: true}}, kills),
		slices.Repeat(faults{{Kind: faultHandover, WasLeader: true}}, handovers-1),
		faults{{Kind: faultRestart, WasLeader: true}},
		faults{{Kind: faultKill}, {Kind: faultRestart}, {Kind: faultKill, WasLeader: true, Gap: -1}, {Kind: faultHandover, WasLeader: true, Gap: -1}},
	)
}

func TestAMedianNeedsFiveSamples(t *testing.T) {
	for _, c := range []struct {
		name             string
		kills, handovers int
		kill, handover   float64 // both the median and the maximum
		ok               bool
		unjudged         string
	}{
		{"four slow handovers", 5, 4, 900, 251, true, "leadership transfers is not judged, because that needs 5 samples and the run has 4"},
		{"five slow handovers", 4, 5, 900, 251, false, "leader kills"},
		{"four slow kills", 4, 5, 1001, 240, true, "leader kills is not judged, because that needs 5 samples and the run has 4"},
		{"five slow kills", 5, 4, 1001, 240, false, "leadership transfers"},
		{"one kill above the maximum", 1, 5, 2001, 240, false, "leader kills"},
	} {
		r := Report{Acknowledged: 1, Solvent: true, Linearizable: true, SignCompletedPercent: 100, LeaderKillMS: Spread{P50: c.kill, Max: c.kill},
			Detail: Detail{Judged: true, HandoverMS: Spread{P50: c.handover, Max: c.handover}, Faults: leaderFaults(c.kills, c.handovers)}}
		if verdict(&r); r.OK != c.ok || len(r.Detail.Unjudged) != 1 || !strings.Contains(r.Detail.Unjudged[0], c.unjudged) {
			t.Errorf("%s: ok is %v with the notes %q, want %v with one that contains %q", c.name, r.OK, r.Detail.Unjudged, c.ok, c.unjudged)
		}
	}
}
