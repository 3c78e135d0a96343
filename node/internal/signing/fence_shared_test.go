package signing

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/coffer-network/coffer/chains"
)

// heldChain hands each query to the test, and returns the test's answer.
type heldChain struct {
	chains.Chain
	queries chan []string
	answers chan consumedAnswer
}

type consumedAnswer struct {
	gone []string
	err  error
}

func (c heldChain) Consumed(ctx context.Context, resources []string) ([]string, error) {
	c.queries <- resources
	select {
	case a := <-c.answers:
		return a.gone, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// sharingJobs runs the jobs of one chain inside a synctest bubble.
type sharingJobs struct {
	t     *testing.T
	chain heldChain
	fence *sharedFence
}

func newSharingJobs(t *testing.T) sharingJobs {
	return sharingJobs{t, heldChain{queries: make(chan []string, 8), answers: make(chan consumedAnswer)}, newSharedFence()}
}

// ask starts a job, and returns once it waits.
func (j sharingJobs) ask(ctx context.Context, resources ...string) <-chan consumedAnswer {
	result := make(chan consumedAnswer, 1)
	go func() {
		gone, err := sharedChain{j.chain, j.fence}.Consumed(ctx, resources)
		result <- consumedAnswer{gone, err}
	}()
	synctest.Wait()
	return result
}

func (j sharingJobs) expectQuery(want ...string) {
	j.t.Helper()
	if got := <-j.chain.queries; !slices.Equal(got, want) {
		j.t.Errorf("the chain was asked about %v, want %v", got, want)
	}
}

func (j sharingJobs) expect(job <-chan consumedAnswer, err error, gone ...string) {
	j.t.Helper()
	if got := <-job; !errors.Is(got.err, err) || !slices.Equal(got.gone, gone) {
		j.t.Errorf("got %v and %v, want %v and %v", got.gone, got.err, gone, err)
	}
}

func TestWaitingJobsShareAQueryThatBeginsAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newSharingJobs(t)
		first := j.ask(t.Context(), "1", "free")
		second, third := j.ask(t.Context(), "2", "free"), j.ask(t.Context(), "3", "free")
		j.expectQuery("1", "free")
		j.chain.answers <- consumedAnswer{}
		j.expect(first, nil)
		j.expectQuery("2", "3", "free")
		j.chain.answers <- consumedAnswer{gone: []string{"2", "free"}}
		j.expect(second, nil, "2", "free")
		j.expect(third, nil, "free")
	})
}

func TestASharedQueryFailsEveryJobUnlessOneWasCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newSharingJobs(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		j.ask(t.Context(), "1")
		cancelled, third, fourth := j.ask(ctx, "2"), j.ask(t.Context(), "3"), j.ask(t.Context(), "4")
		j.expectQuery("1")
		j.chain.answers <- consumedAnswer{}
		j.expectQuery("2", "3", "4")
		cancel()
		j.expect(cancelled, context.Canceled)
		j.expectQuery("2", "3", "4")
		j.chain.answers <- consumedAnswer{err: chains.ErrTransport}
		j.expect(third, chains.ErrTransport)
		j.expect(fourth, chains.ErrTransport)
	})
}
