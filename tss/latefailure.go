package tss

import (
	"context"
	"errors"
	"time"
)

// A malicious party can make the outcome of an ECDSA session depend on another party's
// secrets, and learns about one bit from each outcome. It can learn the outcome in two places:
//
//   - Our message of round 3 shows that its answer of round 2 passed check S11. We know the
//     verdict before it does, so it cannot hide a failure.
//   - The openings of round 8 show whether the parts add up to a signature. The last party to
//     speak knows this first, and can withhold its own opening instead of failing openly.
//
// This file reports both to the FailureLog, which limits how often they can happen.
const (
	answerCheckedRound = 3 // leaves only if S11 passed
	commitRound        = 7 // commits to the opening
	revealRound        = 8 // the opening; round 9 leaves only if the parts add up
)

// LateFailure is a failed ECDSA signing session from which a party may have learned something.
type LateFailure struct {
	// Abandoned means that the session ended after our opening of round 8 had left, without a
	// verdict. A crash of another party can cause that. Otherwise a message was rejected, which
	// no honest party causes.
	Abandoned bool
	Begun     time.Time // when this node joined the session
	Err       error
}

// FailureLog counts late failures for each set of parties. Its methods are called from
// several goroutines.
type FailureLog interface {
	// Record is called at most once for each session.
	Record(Request, LateFailure)
	// Refuses reports whether the parties of the request have failed too often.
	Refuses(Request) bool
}

// SignsECDSA reports whether the request is for an ECDSA signature.
func (r Request) SignsECDSA() bool { return r.Kind == Sign && r.Key.Curve == Secp256k1 }

func (s *Signer) refuses(r Request) bool {
	return s.cfg.Failures != nil && r.SignsECDSA() && s.cfg.Failures.Refuses(r)
}

// cancel ends the session for its caller, and reports whether it did.
//
// An ECDSA session that has sent its commitment of round 7 is not cancelled. Another party may
// already have sent its opening, and would count our silence against the set. A member outside
// the set could then have it refused, by delivering a signature at the right moment.
func (x *session) cancel(err error) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.committedLocked() {
		return false
	}
	x.failLocked(err)
	return true
}

func (x *session) committedLocked() bool { return x.r.SignsECDSA() && x.emitted >= commitRound }

// skipsQueue reports whether the session computes without waiting for a processor. A party that is
// delayed between its messages of rounds 6 and 8 has the set counted as abandoned, and a member outside
// the set can keep the processors busy. These rounds need only a few multiplications on the curve.
func (x *session) skipsQueue() bool { return x.r.SignsECDSA() && x.round >= commitRound-1 }

// withDeadline returns a context that ends with errDeadline when the session's time is over. A session
// that has sent its commitment gets one silence more, with the back-off, so that mere load does not end it in round 8.
func (x *session) withDeadline(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(parent)
	first := x.limits().Deadline
	var used time.Duration
	if x.r.DeadlineIncludesJoin {
		used = time.Since(x.begun)
	}
	timer := time.AfterFunc(first-used, func() {
		select { // The first sessions of a burst begin before the load that delays them.
		case <-ctx.Done():
		case <-time.After(x.limits().Deadline - first):
		}
		x.mu.Lock()
		committed := x.committedLocked()
		x.mu.Unlock()
		if committed {
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(float64(x.s.idleLimits(x.r).Silence) * x.backoff)):
			}
		}
		end(errDeadline)
	})
	return ctx, func() {
		timer.Stop()
		end(nil)
	}
}

// noteRejection is told why the machine did not take a message. It notes the verdict at once, so
// that a party cannot hide it by ending the session in another way at the same moment.
func (x *session) noteRejection(err error) {
	var bad *violation
	var who *unclear
	var gaveUp *libraryError
	if errors.As(err, &who) && who.check == plaintextCheck ||
		x.round >= revealRound && (errors.As(err, &bad) || errors.As(err, &gaveUp)) {
		x.rejected = true
	}
}

// reportLateFailure is called with the result of run, on its goroutine.
func (x *session) reportLateFailure(err error) {
	if err == nil || x.s.cfg.Failures == nil || !x.r.SignsECDSA() {
		return
	}
	x.mu.Lock()
	abandoned := x.emitted == revealRound && !errors.Is(err, ErrClosed)
	x.mu.Unlock()
	if x.rejected || abandoned {
		x.s.cfg.Failures.Record(x.r, LateFailure{Abandoned: !x.rejected, Begun: x.begun, Err: err})
	}
}
