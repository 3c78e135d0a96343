//go:build unix

package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coffer-network/coffer/testnet/traitor"
)

const (
	// usualSettling is how long two idle cores take to make the last payouts final.
	usualSettling = 100 * time.Second
	// cleanupTime is how long testnet.Network.Stop waits before it kills the remaining processes.
	cleanupTime = 30 * time.Second
)

// timeLimits are the times that a run announces and keeps, counted from the start of the load.
type timeLimits struct {
	faults  time.Duration // no fault begins later
	settled time.Duration // the checks begin, even if the cluster has not settled
	verdict time.Duration
	usual   time.Duration // an estimate of the time to the verdict
}

// limits returns the time limits of a run with the given kinds of faults.
func (c Trial) limits(kinds []string) (l timeLimits) {
	// A fault with two restarts and their replays takes about five of the plan's turns on two slow cores.
	l.faults = max(c.Duration, 5*shortest(kinds)) + misbehaveLimit
	if c.Untimed {
		l.faults += 5 * time.Minute
	}
	l.settled = l.faults + payoutLimit
	if slices.Contains(kinds, faultReshare) {
		l.settled += reshareLimit
	}
	if slices.Contains(kinds, traitor.FalseCommit) {
		l.settled += restLimit
	}
	// The checks look up every request on every node.
	l.verdict = (l.settled + headsAtRest + l.faults/8 + cleanupTime).Round(time.Second)
	l.usual = c.Duration + usualSettling
	return l
}

// inTime calls run with a context that ends early enough to clean up within the limit. Running out of time is a breach
// and not an error. No goroutine of run may outlast it.
func (r *chaosRun) inTime(ctx context.Context, limit time.Duration, run func(ctx context.Context, abort func()) error) error {
	limited, abort := context.WithTimeout(ctx, limit-cleanupTime)
	defer abort()
	r.aborted = limited.Err
	err := run(limited, abort)
	r.aborted = ctx.Err
	if errors.Is(limited.Err(), context.DeadlineExceeded) {
		r.breach("the checks did not finish within the announced %s, and those that are missing count as failed", limit)
		return ctx.Err()
	}
	return err
}

// inject carries out the plan in its order, with aim choosing each target and hit applying the fault. A kind that has
// occurred is repeated only within the run's duration, and one that is missing is pursued until the deadline.
func (r *chaosRun) inject(ctx context.Context, plan []fault, deadline time.Time,
	aim func(context.Context, fault) (int, error), hit func(context.Context, fault, int, time.Time) error,
) error {
	done := map[fault]bool{}
	killsLeader := slices.ContainsFunc(plan, func(f fault) bool { return f.Kind == faultKill && f.Leader })
	for ; len(plan) > 0; plan = plan[1:] {
		f, end := plan[0], deadline
		kind := fault{Kind: f.Kind, Leader: f.Leader && f.Kind == faultKill} // Killing the leader is a kind of its own.
		if done[kind] {
			end = r.begun.Add(r.Duration)
		}
		if !sleepUntil(ctx, r.begun.Add(f.At)) {
			break
		}
		if !time.Now().Before(end) {
			continue
		}
		aiming := within(ctx, time.Until(end))
		i, err := aim(aiming, f)
		if err != nil && aiming.Err() != nil {
			continue
		}
		if err != nil { // A node does not recover, and the checks still apply.
			r.breach("%v", err)
			break
		}
		if err := hit(ctx, f, i, end); err != nil {
			return err
		}
		done[kind] = !hostile(f.Kind) || r.misbehaved[f.Kind]
		if kind.Leader { // During an election, the kill hits a follower.
			done[kind] = slices.ContainsFunc(r.faults, func(d FaultDone) bool { return d.Kind == faultKill && d.WasLeader })
		}
		if !done[kind] {
			plan = append(plan, f)
		}
	}
	if killsLeader && !done[fault{Kind: faultKill, Leader: true}] {
		r.breach("the leader was never killed, so the run shows nothing about failover")
	}
	return ctx.Err()
}
