package tss

import (
	"errors"
	"time"

	"github.com/coffer-network/coffer/internal/signtime"
)

// maxJoinDoublings is how often the wait for the parties of a key generation or resharing doubles from one try to
// the next. A party joins only when it has found its primes, which can take many minutes on a busy machine.
const maxJoinDoublings = 2

// idleLimits returns the timeouts of a session that runs alone and has no back-off.
func (s *Signer) idleLimits(r Request) signtime.Limits {
	settings := signtime.Settings{Join: max(0, s.cfg.JoinWait), Silence: max(0, s.cfg.SilenceMin)}
	l := settings.Cheap()
	if r.SignsECDSA() {
		l = settings.ECDSA(len(r.Parties), r.MaxDeadline)
	}
	if r.Deadline <= 0 {
		return l
	}
	l.Deadline = r.Deadline
	// The deadline of a FROST session never grows, because it also limits how long the nonces can be used.
	if r.Kind == Sign {
		l.MaxDeadline = max(signtime.MaxLoad*r.Deadline, r.MaxDeadline)
	}
	return l
}

// limits returns the timeouts of a session under the present load.
func (s *Signer) limits(r Request, backoff float64) signtime.Limits {
	l := s.idleLimits(r)
	if r.Kind.signs() {
		s.mu.Lock()
		l = l.Extend(len(s.sessions), backoff)
		s.mu.Unlock()
	} else { // A party that verifies proofs is silent for as long as its machine takes.
		l.Join, l.Silence = s.cfg.KeygenJoinWait<<min(max(1, r.Try)-1, maxJoinDoublings), r.Deadline
	}
	if r.DeadlineIncludesJoin {
		l.Join = min(l.Join, l.Deadline)
	}
	return l
}

func (x *session) limits() signtime.Limits { return x.s.limits(x.r, x.backoff) }

// waited records how much of a limit the session has used. The limit must not include the back-off.
func (x *session) waited(since time.Time, limit time.Duration) {
	x.needed = max(x.needed, float64(time.Since(since))/float64(limit))
}

// backoffOf keeps ECDSA apart, because a cheap session's success says nothing about the time that ECDSA needs.
func (s *Signer) backoffOf(r Request) *signtime.Backoff {
	if r.SignsECDSA() {
		return &s.ecdsaBackoff
	}
	return &s.cheapBackoff
}

// adapt lets the result of run adjust the timeouts of later sessions. It is called on the goroutine of run.
func (x *session) adapt(err error) {
	if !x.r.Kind.signs() {
		return
	}
	if b, ok := errors.AsType[*Blame](err); ok && (b.Reason == NotJoined || b.Reason == Silent || b.Reason == Deadline) {
		x.s.backoffOf(x.r).TimedOut(x.backoff)
	} else if err == nil {
		x.s.backoffOf(x.r).Succeeded(x.needed)
	}
	if x.r.SignsECDSA() && (err == nil || x.computed > x.s.ECDSAWork()) {
		x.s.ecdsaWork.Store(int64(x.computed))
	}
}

// ECDSAWork returns how long this node computed for its latest ECDSA signature, or for a later failed session if
// that took longer. The time grows when other programs compete for the processors. It excludes all waits for other
// parties and sessions, so a slow peer cannot raise it.
func (s *Signer) ECDSAWork() time.Duration { return time.Duration(s.ecdsaWork.Load()) }
