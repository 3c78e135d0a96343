package demo

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutNamesTheStepThatWasRunning(t *testing.T) {
	// If the running step still succeeds, the demo must fail all the same.
	for want, result := range map[string]error{"running": context.DeadlineExceeded, "waiting": nil} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			p := newSchedule(ctx)
			running := p.add(demoStep{name: "running", do: func(context.Context, *Step) error {
				time.Sleep(2 * time.Minute)
				return result
			}})
			p.add(demoStep{name: "waiting"}, running)
			err := p.finish(func(Step) {})
			if !errors.Is(err, context.DeadlineExceeded) || !strings.HasPrefix(err.Error(), want+": ") {
				t.Errorf("the error is %v, but should be a timeout of the step %s", err, want)
			}
		})
	}
}
