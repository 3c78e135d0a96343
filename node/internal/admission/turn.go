package admission

import (
	"context"
	"sync"
	"time"
)

const (
	// A caller may compute for timeBurst at once, and then for one part in timeShare of the time.
	// That leaves 5 ms for each of 50 calls a second, where an ordinary read takes less than one.
	timeShare = 4
	timeBurst = 2 * time.Second
	// timeSlice is how long a loop computes before Yield lets other calls run.
	timeSlice = 10 * time.Millisecond
)

// call is one call under way. Only the goroutine of its handler uses it.
type call struct {
	gate   *Gate
	caller *caller // nil for a user of this machine
	class  *Class
	ctx    context.Context // ends when the caller leaves, or when the call has lasted too long

	began       time.Time // since when it computes; zero while it does not
	turn, heavy bool      // what it holds
}

// start waits until the call may compute, and reports false if it ended first. What the
// handler still does in that case is charged too.
func (c *call) start(heavy bool) bool {
	if c.caller == nil || c.class.Unmetered {
		return true
	}
	defer func() { c.began = time.Now() }()
	if c.turn = take(c.ctx, c.caller.turn); !c.turn {
		return false
	}
	c.gate.mu.Lock()
	delay := time.Until(c.caller.repaid.Add(-timeShare * timeBurst))
	c.gate.mu.Unlock()
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-c.ctx.Done():
			return false
		}
	}
	// Each caller has at most one call in this queue, so callers are served in rotation.
	c.heavy = heavy && take(c.ctx, c.gate.heavy)
	return c.heavy == heavy
}

// stop charges the caller for the time since start, and lets other calls compute.
func (c *call) stop() {
	if c.began.IsZero() {
		return
	}
	c.gate.mu.Lock()
	if c.caller.repaid.Before(c.began) {
		c.caller.repaid = c.began
	}
	c.caller.repaid = c.caller.repaid.Add(timeShare * time.Since(c.began))
	c.gate.mu.Unlock()
	if c.heavy {
		<-c.gate.heavy
	}
	if c.turn {
		<-c.caller.turn
	}
	c.began, c.turn, c.heavy = time.Time{}, false, false
}

// Idle gives up the turn while a handler waits for something else than the processor. Call
// resume afterwards, in the handler's goroutine and without holding a lock: it may wait.
func Idle(ctx context.Context) (resume func()) {
	c := callOf(ctx)
	if c == nil || c.began.IsZero() {
		return func() {}
	}
	c.stop()
	return func() { c.start(c.class.Heavy) }
}

// Yield belongs in every loop whose length grows with the stored data. It lets other calls run
// if this one has computed for a while, and returns an error once the call has ended. A call
// that computes for so long counts as heavy whatever its class.
func Yield(ctx context.Context) error {
	if c := callOf(ctx); c != nil && !c.began.IsZero() && time.Since(c.began) >= timeSlice {
		c.stop()
		c.start(true)
	}
	return ctx.Err()
}

// Lock locks mu without charging the caller for the wait. The call keeps its turn, so each
// caller has at most one call that waits for mu.
func Lock(ctx context.Context, mu sync.Locker) {
	asked := time.Now()
	mu.Lock()
	if c := callOf(ctx); c != nil && !c.began.IsZero() {
		c.began = c.began.Add(time.Since(asked))
	}
}
