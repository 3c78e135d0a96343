// Package background runs goroutines that must not outlive their test.
package background

import (
	"context"
	"testing"
)

// Go calls run in a new goroutine. When the test ends, it cancels run's context and waits for
// run to return. The returned function does the same earlier, and may be called repeatedly.
//
// The wait precedes the removal of the test's temporary directories and every cleanup that was
// registered before the call, so run must return without their help. Deferred calls precede the
// wait: if one of them closes something that run uses, defer stop after it.
func Go(t testing.TB, run func(ctx context.Context)) (stop func()) {
	t.Helper()
	// The first call of TempDir registers the removal of all of the test's directories.
	// Cleanups run in reverse order, so that call must come before the wait is registered.
	t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	go func() {
		defer close(done)
		run(ctx)
	}()
	return stop
}
