package host

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// StallLimit is how long a network of four members may make no progress. The longest step that shows none is the
// generation or resharing of an ECDSA key. It takes up to 80 seconds on two idle cores, and this limit allows ten times that.
const StallLimit = 15 * time.Minute

type watchdogKey struct{}

type watchdog struct {
	limit   time.Duration
	timer   *time.Timer
	reached sync.Map
}

// WhileProgressing runs work, and cancels its context once it has made no progress for the duration of limit.
// Progress is a successful [Until] or [Poll], or a new milestone that is passed to [Reached].
func WhileProgressing(ctx context.Context, limit time.Duration, work func(context.Context) error) error {
	watched, cancel := context.WithCancel(ctx)
	defer cancel()
	w := &watchdog{limit: limit, timer: time.AfterFunc(limit, cancel)}
	defer w.timer.Stop()
	err := work(context.WithValue(watched, watchdogKey{}, w))
	if err == nil || watched.Err() == nil || ctx.Err() != nil {
		return err
	}
	// The error names the wait. It is not wrapped, because a cancellation would be reported as the user's interruption.
	return fmt.Errorf("no progress for %s: %s", limit, strings.ReplaceAll(err.Error(), context.Canceled.Error(), "timed out"))
}

func progressed(ctx context.Context) {
	if w, ok := ctx.Value(watchdogKey{}).(*watchdog); ok {
		w.timer.Reset(w.limit)
	}
}

// Reached reports a milestone, which counts as progress only the first time. It must not contain a value that also
// changes in a stuck network, such as a time, a height or the number of an attempt.
func Reached(ctx context.Context, milestone ...any) {
	if w, ok := ctx.Value(watchdogKey{}).(*watchdog); ok {
		if _, repeated := w.reached.LoadOrStore(fmt.Sprintln(milestone...), true); !repeated {
			w.timer.Reset(w.limit)
		}
	}
}

// ReachedStatus reports the milestones of key generation, resharing and key rotation that a node's status shows.
func ReachedStatus(ctx context.Context, st *client.Status) {
	Reached(ctx, "primes", st.Name, st.Epoch, st.Local.PreParams)
	if st.Next != nil {
		for _, k := range st.Next.Keys {
			Reached(ctx, "key", st.Epoch, k.Key, k.Stage, len(k.Ready), k.Tests)
		}
	}
	if r := st.Rotation; r != nil {
		Reached(ctx, "rotation", r.Generation, r.Proven, len(r.Unmoved))
	}
}
