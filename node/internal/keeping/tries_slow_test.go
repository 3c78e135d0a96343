package keeping

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// timedSessions runs by the ledger's clock, which the test advances.
type timedSessions struct {
	placeholderPreParams
	seconds atomic.Int64

	preParamsSeconds int64 // of one generation
	joinSeconds      int64 // until the last member has joined
	generating       atomic.Int64
	joined           atomic.Uint64 // the newest try
	reachedDeadline  atomic.Bool
}

func (s *timedSessions) until(ctx context.Context, second int64) error {
	for s.seconds.Load() < second && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	return ctx.Err()
}

func (s *timedSessions) MakePreParams(ctx context.Context) error {
	end := s.seconds.Load() + s.preParamsSeconds
	s.generating.Add(1)
	if err := s.until(ctx, end); err != nil {
		return err
	}
	return s.placeholderPreParams.MakePreParams(ctx)
}

// Reshare waits for a silent member. It counts its deadline as package tss does.
func (s *timedSessions) Reshare(ctx context.Context, r tss.Request) (tss.KeygenResult, error) {
	if r.Key.Curve != tss.Secp256k1 {
		<-ctx.Done()
		return tss.KeygenResult{}, ctx.Err()
	}
	end := s.seconds.Load() + int64(r.Deadline/time.Second)
	if !r.DeadlineIncludesJoin {
		end += s.joinSeconds
	}
	s.joined.Store(r.Try)
	if err := s.until(ctx, end); err != nil {
		return tss.KeygenResult{}, err
	}
	s.reachedDeadline.Store(true)
	return tss.KeygenResult{}, context.DeadlineExceeded
}

// refreshing runs member 0's keeper in the first try of a key refresh.
func refreshing(t *testing.T, s *timedSessions) (c *plantest.Cluster, pass func(seconds int)) {
	c = plantest.Running(t)
	c.ProveTests()
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "monthly", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
	c.Tick(1000)
	w := keeperOf(c, 0)
	s.keys = w.Keys
	w.TSS, workertest.Of(w.Member).Consensus = s, workertest.Vouching(func() bool { return true })
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.Run(ctx) })
	t.Cleanup(func() { stop(); wg.Wait() })
	return c, func(seconds int) {
		for range seconds / 5 {
			c.Tick(5000)
			workertest.Of(w.Member).Show(c.State.Frozen())
			s.seconds.Add(5)
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// The other members give a try up after waiting two minutes for this one, which needs three for its pre-parameters.
func TestPreParamsOutliveAnAbandonedTry(t *testing.T) {
	s := &timedSessions{preParamsSeconds: 180}
	c, pass := refreshing(t, s)
	workertest.Await(t, "the generation runs", func() bool { return s.generating.Load() == 1 })
	pass(120)
	k := c.State.Next.Keys[0]
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: k.Batch, Attempt: k.Try})
	pass(90)
	workertest.Await(t, "the member joins the second try", func() bool { return s.joined.Load() == 2 })
}

// A member joins after one of the permitted two minutes, and is then silent. Only the session's deadline names it.
func TestASessionWithALateMemberReachesItsDeadline(t *testing.T) {
	for name, late := range map[string]int64{"at once": 0, "after a minute": 60} {
		t.Run(name, func(t *testing.T) {
			s := &timedSessions{joinSeconds: late}
			_, pass := refreshing(t, s)
			workertest.Await(t, "the first try runs", func() bool { return s.joined.Load() == 1 })
			pass(590) // The try lasts 600 s.
			workertest.Await(t, "the session reaches its deadline", s.reachedDeadline.Load)
		})
	}
}
