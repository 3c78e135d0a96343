// Package signtime computes the timeouts of signing sessions. It does no I/O and reads no clock.
//
// The timeouts follow TCP's retransmission timer. They double after a session has timed out. After a success, they
// return to twice what recent sessions needed, but never fall below the node's settings.
package signtime

import (
	"cmp"
	"sync"
	"time"
)

const (
	// Join and Silence apply unless the operator has set others.
	Join    = 700 * time.Millisecond
	Silence = 3 * time.Second
	// silencesPerDeadline lets one setting adapt ECDSA sessions to a slow machine.
	silencesPerDeadline = 3
	// ECDSADeadline and FROSTDeadline are the default deadlines of a session that runs alone.
	ECDSADeadline = 30 * time.Second
	FROSTDeadline = 10 * time.Second
	// MaxLoad is the largest factor by which concurrent sessions extend the deadline and the wait for the parties.
	MaxLoad = 4
	// maxBackoff gives a round 48 s and a session at most eight minutes. A party computes for about a second at 3 of 4.
	maxBackoff = 16
	// decay is the share of an earlier session's need that is remembered after each success. Ten quick
	// successes thus undo the longest back-off.
	decay = 0.75
)

// Limits are the timeouts of one session.
type Limits struct {
	Join     time.Duration // until all parties have joined
	Silence  time.Duration // between two messages
	Deadline time.Duration // for all rounds
	// MaxDeadline is how far Extend may raise Deadline, so that a party which delays every message is found out.
	MaxDeadline time.Duration
}

// Settings are the timeouts that an operator has set. Zero selects the default.
type Settings struct{ Join, Silence time.Duration }

// Cheap returns the limits on an idle node for a session that needs little computation.
func (s Settings) Cheap() Limits {
	return Limits{Join: cmp.Or(s.Join, Join), Silence: cmp.Or(s.Silence, Silence), Deadline: FROSTDeadline}
}

// ECDSA returns the limits on an idle node for an ECDSA session. A party computes for each of its peers, so the defaults
// grow with their number, from three signers on. An operator's settings apply as they are. The deadline does not grow
// beyond the longest that load can cause for three signers, unless the attempt allows more.
func (s Settings) ECDSA(signers int, allowed time.Duration) Limits {
	grow := func(d time.Duration) time.Duration { return d * time.Duration(max(2, signers-1)) / 2 }
	least := max(ECDSADeadline, silencesPerDeadline*s.Silence)
	most := max(MaxLoad*least, allowed)
	return Limits{
		Join: cmp.Or(s.Join, grow(Join)), Silence: cmp.Or(s.Silence, grow(Silence)),
		Deadline: max(least, min(grow(ECDSADeadline), most)), MaxDeadline: most,
	}
}

// Extend returns the limits on a node that runs the given number of sessions and has the given back-off factor.
// Concurrent sessions count because each party makes a session wait behind older ones.
func (l Limits) Extend(sessions int, backoff float64) Limits {
	scale := func(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }
	running, backoff := float64(max(1, sessions)), max(1, backoff)
	factor := min(min(running, MaxLoad)*backoff, maxBackoff)
	// The deadline of a FROST session includes the join, so a quarter of it is kept for the rounds.
	l.Join = max(l.Join, min(scale(l.Join, factor), l.Deadline-l.Deadline/4))
	l.Silence = scale(l.Silence, running*backoff)
	l.Deadline = max(l.Deadline, min(scale(l.Deadline, factor), l.MaxDeadline))
	return l
}

// Backoff is the factor by which a node extends the limits of new sessions. Its zero value is ready to use, and it
// is safe for concurrent use.
//
// It belongs to the node and not to a peer. Otherwise a member that is connected and never joins, for example because
// its chain node is down, would cost every payout the longest wait.
type Backoff struct {
	mu     sync.Mutex
	factor float64
	needed float64 // by recent successful sessions
}

// Factor returns the factor for a session that begins now. The session keeps it, so that the sessions which one crash
// interrupts do not extend each other.
func (b *Backoff) Factor() float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(max(1, b.factor), maxBackoff)
}

// TimedOut records that a session with the given factor ran out of time. Concurrent failures thus count once.
func (b *Backoff) TimedOut(factor float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.factor = max(b.factor, 2*factor)
}

// Succeeded records a completed session. needed is the least factor with which it would have met its limits.
func (b *Backoff) Succeeded(needed float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.needed = min(max(needed, decay*b.needed), maxBackoff/2)
	b.factor = 2 * b.needed
}
