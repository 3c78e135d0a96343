package observing

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A member joins a cluster that has one old, counted deposit and one that still lacks its quorum.
func TestLateMemberStartsBelowAnUncountedDeposit(t *testing.T) {
	c := plantest.Running(t)
	at, _ := c.State.AddressOf(c.Open(plantest.WalletOf(t, 1)), ledger.Bitcoin, ledger.PurposeSupply)
	stale := c.State.Frozen()
	param, _ := c.State.Chain(ledger.Bitcoin)
	chain := chaintest.NewFake(chaintest.FakeConfig{Chain: param, Assets: c.State.Assets})
	chain.Mine(300)
	old := chain.Deposit(at.Address, "btc", fixed.New(1_000_000))
	chain.Mine(2_000)
	uncounted := chain.Deposit(at.Address, "btc", fixed.New(2_000_000))
	chain.Mine(2_000)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: chain.Height(), Hash: "b"}})

	world := func(member int, o chains.Observations) plan.World {
		return plan.World{Self: plantest.IDOf(c.Keys[member]), CaughtUp: true, Seen: map[string]chains.Observations{ledger.Bitcoin: o}}
	}
	attested := func(o chains.Observations) (ids []string) {
		for _, s := range plan.Attestations(c.State, world(3, o)) {
			if f, ok := s.Body.(ledger.InflowFact); ok {
				ids = append(ids, f.ID)
			}
		}
		return ids
	}
	shows := func(o chains.Observations, id string) bool {
		return slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.ID == id })
	}
	var seen chains.Observations
	for cursor := chains.Cursor(nil); cursor == nil || seen.Behind > 0; {
		var err error
		if seen, cursor, err = chain.Watch(t.Context(), plan.ChainView(c.State, ledger.Bitcoin), cursor); err != nil {
			t.Fatal(err)
		}
	}
	for _, in := range seen.Inflows {
		if in.Fact.ID == old {
			c.All(ledger.KindInflow, in.Fact)
		}
	}
	for member := range 3 {
		for _, s := range plan.Scanned(c.State, world(member, seen)) {
			c.Say(member, s.Kind, s.Body)
		}
	}
	current := c.State.Frozen()

	synctest.Test(t, func(t *testing.T) {
		proof := &lateProof{head: current.Head}
		o := observerOf(t, stale, proof, chain, noScales{})
		var leader atomic.Bool
		o.ReadIndex = func(context.Context) (uint64, error) {
			if !leader.Load() {
				return 0, errors.New("no leader")
			}
			return current.Height, nil
		}
		go o.Follow(t.Context(), ledger.Bitcoin)
		for _, wait := range []struct {
			what string
			end  func()
		}{
			{"a leader", func() { leader.Store(true) }},
			{"the current ledger", func() { workertest.Of(o.Member).Show(current) }},
			{"a certificate", func() { proof.certified.Store(true) }},
		} {
			if time.Sleep(time.Minute); len(o.Status()) > 0 {
				t.Fatalf("the chain was read without %s", wait.what)
			}
			wait.end()
		}
		time.Sleep(time.Minute)
		view := o.Picture(ledger.Bitcoin)
		if got := attested(view); !slices.Equal(got, []string{uncounted}) || shows(view, old) || o.Blind(ledger.Bitcoin) != "" {
			t.Fatalf("attests %v of %+v, want %s", got, view.Inflows, uncounted)
		}
		if err := o.Rescan(ledger.Bitcoin, 0); err != nil {
			t.Fatal(err)
		}
		for started := false; !started || view.Again > 0; started = started || view.Again > 0 {
			time.Sleep(observeEvery)
			view = o.Picture(ledger.Bitcoin)
			if got := attested(view); !slices.Equal(got, []string{uncounted}) || len(view.Spends) > 0 {
				t.Fatalf("during a full rescan, attests %v and sees the spends %+v", got, view.Spends)
			}
		}
	})
}

// firstChain records the first block that each step was given.
type firstChain struct {
	chains.Chain
	first   atomic.Uint64
	steps   atomic.Uint64
	rescans atomic.Uint64
}

func (c *firstChain) Watch(_ context.Context, v chains.View, _ chains.Cursor) (chains.Observations, chains.Cursor, error) {
	c.first.Store(v.First)
	c.steps.Add(1)
	return chains.Observations{}, nil, chains.ErrTransport
}

func (c *firstChain) Rescan(chains.Cursor, uint64) (chains.Cursor, error) {
	c.rescans.Add(1)
	return chains.Cursor("at the chain's start"), nil
}

func TestFollowerBeginsAtTheStartWithoutScannedHeights(t *testing.T) {
	c := plantest.Running(t)
	synctest.Test(t, func(t *testing.T) {
		chain := &firstChain{}
		o := observerOf(t, c.State.Frozen(), &lateProof{}, chain, nil)
		if err := o.Rescan(ledger.Bitcoin, 0); err != nil {
			t.Fatal(err)
		}
		go o.Follow(t.Context(), ledger.Bitcoin)
		if time.Sleep(time.Minute); chain.steps.Load() == 0 || chain.first.Load() != 0 {
			t.Errorf("%d steps from block %d", chain.steps.Load(), chain.first.Load())
		}
		if _, waits := o.takeRescan(ledger.Bitcoin); !waits || chain.rescans.Load() > 0 {
			t.Error("the rescan did not wait for the first step")
		}
	})
}

func TestMissingCoinsAreReported(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	for _, step := range []struct {
		missing []string
		want    string
	}{{[]string{"coin"}, coinsMissing}, {nil, ""}} {
		n.noteChain(ledger.Bitcoin, 1, chains.Observations{Missing: step.missing}, nil)
		if got := n.Status()[ledger.Bitcoin].Failing; got != step.want {
			t.Errorf("status %q, want %q", got, step.want)
		}
	}
}
