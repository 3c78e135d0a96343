package host

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestOnlyALackOfProgressEndsWork(t *testing.T) {
	keygen := func(ctx context.Context, try uint64, ready int) {
		ReachedStatus(ctx, &client.Status{
			Applied: try, LedgerTime: time.Now(),
			Next: &client.NextEpoch{Keys: []client.NextKey{{Try: try, Deadline: new(time.Now()), Ready: make([]string, ready)}}},
		})
	}
	for name, c := range map[string]struct {
		step  func(ctx context.Context, i int)
		stuck bool
	}{
		"waits that end":  {step: func(ctx context.Context, _ int) { Until(ctx, time.Second, func() bool { return true }) }},
		"more key shares": {step: func(ctx context.Context, i int) { keygen(ctx, 1, i) }},
		"retries":         {step: func(ctx context.Context, i int) { keygen(ctx, uint64(i), i%2) }, stuck: true},
		"nothing":         {step: func(context.Context, int) {}, stuck: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := WhileProgressing(t.Context(), time.Minute, func(ctx context.Context) error {
				for i := range 10 {
					time.Sleep(50 * time.Second)
					if ctx.Err() != nil {
						return fmt.Errorf("wait for the keys: %w", ctx.Err())
					}
					c.step(ctx, i)
				}
				return nil
			})
			if c.stuck != (err != nil) || c.stuck && err.Error() != "no progress for 1m0s: wait for the keys: timed out" {
				t.Errorf("%s: the error is %v", name, err)
			}
		})
	}
}

func TestInterruptionIsNotALackOfProgress(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := WhileProgressing(ctx, time.Minute, context.Context.Err); !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v", err)
	}
}
