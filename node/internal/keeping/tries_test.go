package keeping

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// endlessResharing records the deadline of each running ECDSA session by its try.
type endlessResharing struct {
	placeholderPreParams
	running sync.Map
}

func (e *endlessResharing) Reshare(ctx context.Context, r tss.Request) (tss.KeygenResult, error) {
	if r.Key.Curve == tss.Secp256k1 {
		e.running.Store(r.Try, r.Deadline)
		defer e.running.Delete(r.Try)
	}
	<-ctx.Done()
	return tss.KeygenResult{}, ctx.Err()
}

func TestASessionLastsAsLongAsItsTry(t *testing.T) {
	c := plantest.Running(t)
	c.ProveTests()
	c.State.Params.TrySeconds = 1_200 // The second try gets the remaining ten minutes.
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "monthly", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
	c.Tick(1000)
	w := keeperOf(c, 0)
	sessions := &endlessResharing{placeholderPreParams: placeholderPreParams{keys: w.Keys}}
	w.TSS, workertest.Of(w.Member).Consensus = sessions, workertest.Vouching(func() bool { return true })
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.Run(ctx) })
	defer wg.Wait()
	defer stop()
	runs := func(try uint64) bool { _, ok := sessions.running.Load(try); return ok }
	pass := func(minutes int) {
		for range minutes * 12 {
			c.Tick(5000)
		}
		workertest.Of(w.Member).Show(c.State.Frozen())
	}

	workertest.Await(t, "the first try runs", func() bool { return runs(1) })
	if d, _ := sessions.running.Load(uint64(1)); d.(time.Duration).Round(time.Minute) != 19*time.Minute {
		t.Errorf("the session's deadline is %v", d)
	}
	pass(21)
	workertest.Await(t, "only the second try runs", func() bool { return runs(2) && !runs(1) })
	pass(10)
	workertest.Await(t, "the dropped epoch has no session", func() bool { return !runs(2) })
}
