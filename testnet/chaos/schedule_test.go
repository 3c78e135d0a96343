//go:build unix

package chaos

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const signingFault = "wrong-recovery-id"

// inVirtualTime runs a test with a run of two minutes that has no network.
func inVirtualTime(t *testing.T, test func(*testing.T, *chaosRun)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &chaosRun{
			Trial: Trial{Duration: 2 * time.Minute, Say: io.Discard}, begun: time.Now(), aborted: t.Context().Err, misbehaved: map[string]bool{},
		})
	})
}

func TestFaultsEndInTime(t *testing.T) {
	for name, c := range map[string]struct {
		recovery         time.Duration // before each fault
		misses           int           // how often the signing fault gets no chance
		overtime, breach bool
	}{
		"a fast machine":      {recovery: time.Second},
		"late repetitions":    {recovery: 7 * time.Second},
		"a slow machine":      {recovery: 13 * time.Second, overtime: true},
		"missed chances":      {recovery: 7 * time.Second, misses: 3, overtime: true},
		"never a chance":      {recovery: 7 * time.Second, misses: 1000, overtime: true, breach: true},
		"an endless recovery": {recovery: time.Hour, overtime: true, breach: true},
	} {
		inVirtualTime(t, func(t *testing.T, r *chaosRun) {
			aim := func(ctx context.Context, _ fault) (int, error) {
				sleepUntil(ctx, time.Now().Add(c.recovery))
				return 0, ctx.Err()
			}
			hit := func(_ context.Context, f fault, _ int, _ time.Time) error {
				r.faulted(r.beginFault(f.Kind, "node-1", f.Leader))
				if f.Kind == signingFault && c.misses > 0 {
					c.misses--
				} else {
					r.misbehaved[f.Kind] = true
				}
				return nil
			}
			kinds := defaultKinds()
			limit := r.limits(kinds).faults
			err := r.inject(t.Context(), planFaults(20261121, r.Duration, kinds, chaosNodes), r.begun.Add(limit), aim, hit)
			r.load = &chaosLoad{}
			r.judgeFaults(&Report{Faults: map[string]int{}}, kinds)
			if took := time.Since(r.begun); err != nil || took > limit || took > r.Duration != c.overtime || len(r.breaches) > 0 != c.breach {
				t.Errorf("%s: took %s of %s, breaches %q, error %v", name, took, limit, r.breaches, err)
			}
		})
	}
}

func TestReplayDoesNotUseUpTheHostileMembersChance(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r *chaosRun) {
		const replay = 2 * misbehaveLimit
		marker := filepath.Join(t.TempDir(), "marker")
		defer time.AfterFunc(replay+misbehaveLimit/2, func() { _ = os.WriteFile(marker, nil, 0o600) }).Stop()
		r.awaitMisbehaviour(t.Context(), fault{Kind: signingFault}, marker, func() bool { return time.Since(r.begun) > replay })
		if !r.misbehaved[signingFault] {
			t.Errorf("gave up after %s", time.Since(r.begun))
		}
	})
}

func TestAbortedCallsAreNoBreaches(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, r *chaosRun) {
		hang := func(ctx context.Context, _ func()) error {
			<-ctx.Done()
			r.breach("a call failed")
			return ctx.Err()
		}
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)
		if err := r.inTime(ctx, time.Hour, hang); !errors.Is(err, context.Canceled) || len(r.breaches) > 0 {
			t.Errorf("interrupted: breaches %q, error %v", r.breaches, err)
		}
		err := r.inTime(t.Context(), time.Hour, hang)
		if err != nil || len(r.breaches) != 1 || !strings.Contains(r.breaches[0], "announced") || time.Since(r.begun) > time.Hour {
			t.Errorf("out of time after %s: breaches %q, error %v", time.Since(r.begun), r.breaches, err)
		}
	})
}
