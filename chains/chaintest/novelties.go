package chaintest

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// Novel is a chain whose valid blocks can contain what the adapter's libraries do not know.
type Novel interface {
	Numbered
	// Novelties returns, by name, ways to add a stranger's transaction with an unknown type, a new field or a boundary
	// value. It moves nothing of ours, but may name the batch's accounts or the deposit address where the chain allows that.
	Novelties() map[string]func(t *testing.T, b Batch, depositAddress string)
}

// Disguising is a Novel chain on which any transaction can have an unknown type.
type Disguising interface {
	// Disguise gives that type to the transactions that are sent and mined during do.
	Disguise(t *testing.T, do func())
}

// RunNovelties checks that a stranger's novel transaction stops no follower, and that none of ours is passed over.
func RunNovelties(t *testing.T, w Novel) {
	all := w.Novelties()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) { withNovelty(t, w, all[name]) })
	}
	d, ok := w.(Disguising)
	if !ok {
		return
	}
	t.Run("DisguisedDeposit", func(t *testing.T) {
		e := following(t, w, w.Batch(t))
		var deposit ledger.InflowFact
		d.Disguise(t, func() {
			deposit = w.Deposit(t)
			e.watch(map[string]uint64{deposit.Address: 0})
			w.Mine(t, 1)
		})
		e.neverPasses(t, "the deposit", sees(deposit.ID))
	})
	t.Run("DisguisedSpend", func(t *testing.T) {
		b := w.Batch(t)
		e := following(t, w, b)
		d.Disguise(t, func() { pay(t, w, e.chain, b) })
		w.Finalize(t)
		e.neverPasses(t, "the spend", seesSpend(b.Anchor.Name))
	})
}

// following returns a follower at the head of the chain, whose view has a batch.
func following(t *testing.T, w Numbered, b Batch) *eye {
	e := &eye{chain: w.Adapter(t), view: chains.View{Anchors: []chains.Anchor{b.Anchor}}}
	if _, world := w.(World); !world {
		vault, _, _ := strings.Cut(b.Anchor.Name, ":")
		e.view.Vaults = []string{vault}
	}
	e.watch(b.Addresses)
	e.look(t, "the head", always)
	return e
}

func pay(t *testing.T, w Numbered, c chains.Chain, b Batch) {
	if err := c.Broadcast(t.Context(), finish(t, c, b, 0).Bytes); err != nil {
		t.Fatalf("broadcast: %v", err)
	}
	w.Mine(t, 1)
}

func withNovelty(t *testing.T, w Numbered, add func(*testing.T, Batch, string)) {
	b := w.Batch(t)
	running, earlier := following(t, w, b), w.Deposit(t)
	running.watch(map[string]uint64{earlier.Address: 0})
	w.Mine(t, 1)
	add(t, b, earlier.Address)
	deposit := w.Deposit(t) // It is in the same block, if the novelty still waits to be mined.
	running.watch(map[string]uint64{deposit.Address: 0})
	w.Mine(t, 1)
	pay(t, w, running.chain, b)
	w.Finalize(t)
	for name, e := range map[string]*eye{"running": running, "new": {chain: w.Adapter(t), view: running.view}} {
		o := e.look(t, "both deposits and the payout with a "+name+" follower", func(o chains.Observations) bool {
			p, _ := spend(o, b.Anchor.Name)
			return sees(earlier.ID)(o) && sees(deposit.ID)(o) && p.Final && p.Outcome == ledger.OutcomePaid
		})
		if o.Stuck != nil || len(o.Unreadable) > 0 || len(o.Ignored) > 0 {
			t.Errorf("the view of a %s follower is incomplete: %v, %v, %v", name, o.Stuck, o.Unreadable, o.Ignored)
		}
	}
}

// neverPasses checks that the follower either shows an event, or keeps saying that it cannot decode it.
func (e *eye) neverPasses(t *testing.T, what string, shows func(chains.Observations) bool) {
	t.Helper()
	stopped := false
	for range maxSteps {
		o, next, err := e.chain.Watch(t.Context(), e.view, e.cursor)
		if e.cursor = next; err == nil && shows(o) {
			return
		}
		named := slices.ContainsFunc(o.Ignored, func(i chains.Ignored) bool { return strings.Contains(i.Reason, chains.ErrUndecodable.Error()) })
		if named = named || errors.Is(errors.Join(err, o.Stuck), chains.ErrUndecodable); stopped && !named {
			t.Fatalf("the follower has stopped at %s, and then passed it: %v", what, err)
		}
		stopped = named
	}
	if !stopped {
		t.Errorf("the follower neither shows %s nor names it as undecodable", what)
	}
}
