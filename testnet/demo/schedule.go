package demo

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
	"golang.org/x/sync/errgroup"
)

// milestone is closed when something that other steps wait for has happened.
type milestone chan struct{}

func (m milestone) wait(ctx context.Context) error {
	select {
	case <-m:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// schedule runs the steps of a demo side by side, because most of their time is spent waiting for
// blocks. The first step that fails cancels the others.
type schedule struct {
	ctx   context.Context
	group *errgroup.Group
	steps []*scheduledStep
}

type scheduledStep struct {
	Step
	ok      bool
	skipped error // why the step never started
	ended   chan struct{}
}

func newSchedule(ctx context.Context) *schedule {
	group, ctx := errgroup.WithContext(ctx)
	return &schedule{ctx: ctx, group: group}
}

// add starts a step once the given milestones are reached, and returns the milestone of its success.
func (p *schedule) add(step demoStep, after ...milestone) milestone {
	s := &scheduledStep{Step: Step{Name: step.name, Chain: step.chain, Signers: []string{}}, ended: make(chan struct{})}
	passed := make(milestone)
	p.steps = append(p.steps, s)
	p.group.Go(func() error {
		defer close(s.ended)
		for _, m := range after {
			if err := m.wait(p.ctx); err != nil {
				s.skipped = fmt.Errorf("%s: %w", s.Name, err)
				return nil // A timeout should name a step that was running.
			}
		}
		start := time.Now()
		if err := step.do(p.ctx, &s.Step); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		s.Seconds, s.ok = time.Since(start).Seconds(), true
		host.Reached(p.ctx, "step", s.Name)
		close(passed)
		return nil
	})
	return passed
}

// finish reports the steps that pass in the order in which they were added, and returns when all
// steps have ended.
func (p *schedule) finish(report func(Step)) error {
	for _, s := range p.steps {
		if <-s.ended; !s.ok {
			return cmp.Or(p.group.Wait(), s.skipped)
		}
		report(s.Step)
	}
	return p.group.Wait()
}
